package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"kvhost/etcd/fileutil"
	"kvhost/etcd/raftpb"
	"kvhost/etcd/wal"
)

// etcd's wal allocates its next segment ahead, as N.tmp. When that fails, be it for a moment, the write
// that needs the segment fails too, however much later and however much room there is by then. So the
// log looks for the segment in time, and opens the wal anew where it is missing.

// ErrNoSegment is wrapped by errors about a segment that the system does not grant now.
var ErrNoSegment = errors.New("cannot create the next raft log segment")

const (
	// Before an allocation that nobody is seen at counts as failed: it may be about to begin.
	segmentPatience = 200 * time.Millisecond
	// What a record takes beside its entry, at most.
	recordOverhead = 64
)

// isPassing tells what the system refuses for want of something that others may give back.
func isPassing(err error) bool {
	for _, cause := range []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EINTR,
		fileutil.ErrLocked} {
		// Some of etcd's errors keep the words of their cause alone.
		if errors.Is(err, cause) || err != nil && strings.HasSuffix(strings.TrimSuffix(err.Error(), ")"), ": "+cause.Error()) {
			return true
		}
	}
	return false
}

// SystemError returns the error of the operating system behind err, or 0.
func SystemError(err error) (cause syscall.Errno) {
	if errors.As(err, &cause) {
		return cause
	}
	// etcd's file locks keep only the text of their cause, in parentheses.
	for cause = syscall.EPERM; cause <= syscall.EDQUOT; cause++ {
		if strings.HasSuffix(err.Error(), ": "+cause.Error()+")") {
			return cause
		}
	}
	return 0
}

// Provide sees to the next segment; by the caller of Save, before it. ErrNoSegment: nothing may be saved
// until a later call has succeeded. Other errors are as those of Save.
func (l *Log) Provide() error {
	// The allocation that a cut begins is needed a whole segment later: to look twice before is enough.
	if l.wal != nil {
		if l.unseen < *wal.SegmentSizeBytes/4 {
			return nil
		}
		if l.hasNextSegment() {
			l.unseen = 0
			l.noteNewestSegment()
			return nil
		}
		if l.unseen < *wal.SegmentSizeBytes/2 || !l.lacksNextSegment() {
			return nil
		}
	}
	return l.reopen()
}

// RecordBytes is what a save of the entries takes in a segment, at most.
func RecordBytes(entries []raftpb.Entry) int64 {
	bytes := int64(recordOverhead)
	for i := range entries {
		bytes += int64(entries[i].Size()) + recordOverhead
	}
	return bytes
}

func nextSegments(dir string) []string {
	return []string{filepath.Join(walDir(dir), "0.tmp"), filepath.Join(walDir(dir), "1.tmp")}
}

func (l *Log) hasNextSegment() bool {
	for _, path := range nextSegments(l.dir) {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Size() >= *wal.SegmentSizeBytes {
			return true
		}
	}
	return false
}

// lacksNextSegment is false while the allocation goes on, however slow the disk: the wal holds a lock on
// the file that it allocates.
func (l *Log) lacksNextSegment() bool {
	for end := time.Now().Add(segmentPatience); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if l.hasNextSegment() {
			return false
		}
	}
	for _, path := range nextSegments(l.dir) {
		file, err := fileutil.TryLockFile(path, os.O_WRONLY, fileutil.PrivateFileMode)
		if errors.Is(err, fileutil.ErrLocked) {
			return false
		}
		if err == nil {
			file.Close()
		}
	}
	return true
}

// reopen closes the wal and reads its end again.
func (l *Log) reopen() error {
	if l.wal != nil {
		err := l.wal.Close()
		l.wal = nil
		if err != nil { // of a sync: what it was to write may be lost
			return fmt.Errorf("cannot write the raft log %s: %w", walDir(l.dir), err)
		}
	}
	err := l.openWAL()
	if err == nil && l.lacksNextSegment() {
		l.wal.Close()
		l.wal, err = nil, fmt.Errorf("%w: out of disk space or file descriptors", ErrNoSegment)
	}
	if err != nil && isPassing(err) {
		err = fmt.Errorf("%w: %v", ErrNoSegment, err)
	}
	if err != nil {
		return fmt.Errorf("cannot reopen the raft log %s: %w", walDir(l.dir), err)
	}
	return nil
}

// openWAL prepares etcd's wal for appending. It opens it at the last entry, so that it loads no others.
func (l *Log) openWAL() error { return retryWhileFull(l.openWALOnce) }

func (l *Log) openWALOnce() error {
	// What an earlier run left of a next segment would pass for the one to come.
	for _, path := range nextSegments(l.dir) {
		if err := os.Remove(path); err != nil && !os.IsNotExist(err) {
			return err
		}
	}
	end := wal.Snapshot{Index: l.last, Term: l.terms.at(l.last)}
	l.makeRoomToOpen()
	w, err := wal.Open(l.options.Logger, walDir(l.dir), end)
	if err != nil {
		return err
	}
	runtime.Gosched() // The wal allocates its next segment in a goroutine.
	if _, _, _, err = w.ReadAll(); err == wal.ErrSnapshotNotFound {
		err = nil
	}
	// The wal names its next segment after the last index that it has seen, and begins it with the
	// last state that it has saved. ReadAll restores neither from a mark or a state record.
	if err == nil && l.last > 0 && l.last == l.snapshot.Metadata.Index {
		err = wal.SaveMark(l.retrying(w), l.snapshot.Metadata)
	}
	if err == nil {
		err = l.retrying(w).Save(l.hard, nil)
	}
	if err != nil {
		w.Close()
		return err
	}
	l.wal, l.unseen = w, *wal.SegmentSizeBytes/2 // the last segment may be full
	l.noteNewestSegment()
	return nil
}
