// Removes every trace of old entries from the log's files. Only the segments hold entries: none is
// recycled, the next one is a new file, and Open zeroes a torn tail. So an erasure begins a clean
// segment, and is complete when the earlier ones are deleted. The third record of DIR/synced then
// stores its index, so that a restart does not repeat it.
//
// Threads: the caller of Save, except for ErasedThrough.
// Errors:  as those of Save. A lack of space or file descriptors only delays the erasure.

package raftlog

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"kvhost/etcd/fileutil"
	"kvhost/etcd/wal"

	"golang.org/x/sys/unix"
)

// The record has the encoding of the one before it.
const erasedOffset = newestSegmentOffset + newestSegmentBytes

// erasure is in flight; a restart begins it again.
type erasure struct {
	index        uint64
	cleanSegment uint64 // the first one without a trace of the entries; 0: there is none yet
}

// ErasedThrough returns the highest index for which Erase has completed.
func (l *Log) ErasedThrough() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.erased
}

// Erase advances the erasure of the entries up to index. It cuts the log at the newest mark that
// keepFrom allows, regardless of RetainBytes. Repeat Mark and Erase until ErasedThrough reaches index.
// Call Provide before the next write.
func (l *Log) Erase(index, keepFrom uint64) error {
	if index <= l.ErasedThrough() || l.wal == nil {
		return nil
	}
	if index > l.erasure.index {
		l.erasure = erasure{index: index}
	}
	err := l.erase(keepFrom)
	if err == nil || isPassing(err) && !errors.As(err, new(failedSync)) || errors.Is(err, ErrNoSegment) {
		return nil
	}
	return fmt.Errorf("cannot erase old entries from the raft log %s: %w", walDir(l.dir), err)
}

// failedSync is never retried, whatever its cause, because the system may have dropped the pages.
type failedSync struct{ error }

func (l *Log) erase(keepFrom uint64) error {
	if err := l.dropMarks(keepFrom, 0); err != nil {
		return err
	}
	begin := l.marks[0].index
	if begin < l.erasure.index {
		return nil
	}
	segments, err := listSegments(walDir(l.dir))
	if err != nil {
		return err
	}
	// A segment is deleted only when a later one is named after an index up to begin. Without further
	// entries, that takes a segment named after begin itself, which is valid only in an empty log.
	hasCleanSegment := l.erasure.cleanSegment != 0
	if !hasCleanSegment || begin == l.last && segments[0].seq < l.erasure.cleanSegment {
		name := l.last + 1
		if begin == l.last {
			name = begin
		}
		newest := segments[len(segments)-1]
		if err := l.beginSegment(newest, name); err != nil {
			return err
		}
		if !hasCleanSegment {
			l.erasure.cleanSegment = newest.seq + 1
		}
		if err := l.tryToRemoveBefore(nil, begin); err != nil {
			return err
		}
	}
	return l.confirmErasure()
}

func (l *Log) confirmErasure() error {
	segments, err := listSegments(walDir(l.dir))
	if err != nil || segments[0].seq < l.erasure.cleanSegment {
		return err
	}
	// A power failure must not bring a segment back that the record calls erased.
	if err := syncDirectory(walDir(l.dir)); err != nil {
		return err
	}
	record := encodeNewestSegment(l.erasure.index, l.metadata)
	if _, err := l.syncPoint.WriteAt(record[:], erasedOffset); err != nil {
		return err
	}
	if err := l.syncPoint.Sync(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.erased, l.erasure = l.erasure.index, erasure{}
	return nil
}

// readErased returns 0 if the record is missing or invalid, which only repeats the erasure.
func readErased(dir string, metadata []byte) (uint64, error) {
	data, err := os.ReadFile(syncPointPath(dir))
	if err != nil || len(data) < erasedOffset+newestSegmentBytes {
		return 0, err
	}
	record := *(*[newestSegmentBytes]byte)(data[erasedOffset:])
	if index := binary.LittleEndian.Uint64(record[:]); record == encodeNewestSegment(index, metadata) {
		return index, nil
	}
	return 0, nil
}

// beginSegment continues the log in a new segment that is named after index. etcd's wal does that only
// when a segment is full, so this closes the wal, writes the file, and opens the wal again.
func (l *Log) beginSegment(newest segmentName, index uint64) error {
	// The node stops participating if the wal cannot allocate its next segment afterwards.
	var disk unix.Statfs_t
	if unix.Statfs(walDir(l.dir), &disk) == nil && int64(disk.Bavail)*int64(disk.Bsize) < 2**wal.SegmentSizeBytes {
		return unix.ENOSPC
	}
	err := l.retrying(l.wal).Close()
	l.wal = nil
	if err != nil {
		return failedSync{err}
	}
	if err := l.writeSegment(newest, index); err != nil {
		return err
	}
	// If the segment is named after the last mark, this also writes that mark to it.
	return l.reopen()
}

func (l *Log) writeSegment(previous segmentName, index uint64) error {
	crc, err := lastChecksum(previous.path)
	if err != nil {
		return err
	}
	state, err := l.hard.Marshal()
	if err != nil {
		return err
	}
	head, crc := appendRecord(nil, walCrcType, nil, crc)
	head, crc = appendRecord(head, walMetadataType, l.metadata, crc)
	head, _ = appendRecord(head, walStateType, state, crc)

	// After the rename, nothing may fail in a way that is retried.
	directory, err := fileutil.OpenDir(walDir(l.dir))
	if err != nil {
		return err
	}
	defer directory.Close()
	temporary := nextSegments(l.dir)[0] // Opening the wal removes what a failure leaves here.
	if err := writeAllocated(temporary, head); err != nil {
		return err
	}
	if err := os.Rename(temporary, filepath.Join(walDir(l.dir), fmt.Sprintf("%016x-%016x.wal", previous.seq+1, index))); err != nil {
		return err
	}
	if err := fileutil.Fsync(directory); err != nil {
		return failedSync{err}
	}
	return nil
}

// writeAllocated durably creates a file of a segment's size that begins with head.
func writeAllocated(path string, head []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, fileutil.PrivateFileMode)
	if err != nil {
		return err
	}
	defer file.Close()
	if err = unix.Fallocate(int(file.Fd()), 0, 0, *wal.SegmentSizeBytes); err == unix.EOPNOTSUPP {
		err = file.Truncate(*wal.SegmentSizeBytes)
	}
	if err != nil {
		return err
	}
	if _, err := file.Write(head); err != nil {
		return err
	}
	return fileutil.Fsync(file)
}

// lastChecksum returns the checksum of a segment's last record, which the next segment continues.
func lastChecksum(path string) (crc uint32, err error) {
	file, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	for in := bufio.NewReaderSize(file, 1<<20); ; {
		rec, _, err := readRecord(in)
		if err == io.EOF {
			return crc, nil
		}
		if err == nil && rec.Type != walCrcType {
			err = checkRecord(&rec, crc)
		}
		if err != nil {
			return 0, fmt.Errorf("%s: %w", path, err)
		}
		crc = rec.Crc
	}
}
