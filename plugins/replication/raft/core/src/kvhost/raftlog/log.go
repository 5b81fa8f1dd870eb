// Package raftlog keeps the raft log: etcd's write-ahead log on disk, the newest entries in memory up
// to a limit of bytes, older ones read back from the disk.
//
// Threads:   Provide, Save, Sync, SaveSnapshot, Mark, Erase and Close by one caller at a time (the raft loop); the rest
//
//	by anyone.
//
// Errors:    an error of Save means that the disk failed: the caller must stop (nothing of it may be
//
//	retried, because the system may have dropped the unwritten pages).
//
// What lies on disk: DIR/wal/*.wal (entries, votes, marks of snapshots) and DIR/snap/*.snap (one small
// file per mark: its configuration and members). The state itself is in the state machine. The log
// begins at the oldest mark.
package raftlog

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sort"
	"sync"

	"go.uber.org/zap"
	"kvhost/etcd/fileutil"
	"kvhost/etcd/raft"
	"kvhost/etcd/raftpb"
	"kvhost/etcd/wal"
)

func init() { *wal.SegmentSizeBytes = 32 << 20 }

// However small they are: with many more, each growth and each trim of the cache copied so much memory that
// every write of the cluster waited for tens of milliseconds.
const maxCachedEntries = 64 << 10

// So many stay though nobody needs them: a follower that comes to lead may be a little ahead of the others.
const spareEntries = 2 << 10

// Options are the limits of a Log.
type Options struct {
	CacheBytes  uint64 // newest entries kept in memory
	RetainBytes uint64 // entries kept on disk below the newest mark, for followers that lag
	Logger      *zap.Logger
	MakeRoom    func(bytes uint64) // frees that much from the node's reserve; may be nil
}

// mark is a snapshot that the log may begin at.
type mark struct {
	index, term uint64
	bytes       uint64 // bytes of entries appended before it, for RetainBytes
}

// Log implements raft.Storage.
type Log struct {
	dir         string
	options     Options
	wal         *wal.WAL // nil: reopen failed
	unseen      int64    // about how many bytes were written since the next segment was seen
	prewritten  int64    // about how many bytes after the last record lie in blocks that were written
	snapshotter *wal.Snapshotter
	metadata    []byte
	syncPoint   *os.File // nil: the log is read-only

	newestSegment uint64 // the number that was last written to syncPoint
	tail          tailClaim
	erasure       erasure

	mu       sync.RWMutex
	hard     raftpb.HardState
	snapshot raftpb.Snapshot // the newest mark
	marks    []mark          // oldest first; the log begins after the first
	waived   uint64          // see WaiveRetention
	erased   uint64          // see ErasedThrough
	last     uint64
	terms    termRuns
	cache    []raftpb.Entry // the entries up to last
	cached   uint64         // their bytes
	appended uint64         // bytes of all entries ever appended in this life

	readers readers
	givenUp chan struct{} // closed: reads that wait end
	endOnce sync.Once
}

func walDir(dir string) string  { return filepath.Join(dir, "wal") }
func snapDir(dir string) string { return filepath.Join(dir, "snap") }

// Exists tells whether dir holds a log.
func Exists(dir string) bool { return wal.Exist(walDir(dir)) }

// Remove deletes a log that was never opened.
func Remove(dir string) error {
	for _, path := range []string{syncPointPath(dir), walDir(dir)} {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return os.RemoveAll(snapDir(dir))
}

// Create makes a log that begins after snapshot (which may be empty); metadata comes back from Open.
func Create(dir string, metadata []byte, snapshot raftpb.Snapshot, options Options) error {
	if err := fileutil.TouchDirAll(snapDir(dir)); err != nil {
		return err
	}
	w, err := wal.Create(options.Logger, walDir(dir), metadata)
	if err != nil {
		return fmt.Errorf("cannot create the raft log in %s: %w", dir, err)
	}
	l := &Log{dir: dir, options: options, wal: w, snapshotter: wal.NewSnapshotter(options.Logger, snapDir(dir))}
	if !raft.IsEmptySnap(snapshot) {
		m := snapshot.Metadata
		if err = l.writeMark(snapshot); err == nil {
			err = w.Save(raftpb.HardState{Term: m.Term, Commit: m.Index}, nil)
		}
	}
	if closed := w.Close(); err == nil {
		err = closed
	}
	if err != nil {
		return fmt.Errorf("cannot create the raft log in %s: %w", dir, err)
	}
	return nil
}

func scanLog(dir string, options Options) (*scan, error) {
	s := &scan{Log: &Log{dir: dir, options: options, snapshotter: wal.NewSnapshotter(options.Logger, snapDir(dir)),
		readers: readers{dir: walDir(dir)}, givenUp: make(chan struct{})}}
	if err := s.run(); err != nil {
		s.marks = []mark{{index: s.first - 1}}
		return s, fmt.Errorf("cannot read the raft log %s: %w", walDir(dir), err)
	}
	return s, nil
}

// Inspect opens a log for reading and changes no file. After an error, the log that it returns holds
// the entries that precede the fault.
func Inspect(dir string, options Options) (l *Log, metadata []byte, err error) {
	s, err := scanLog(dir, options)
	return s.Log, s.metadata, err
}

// Open reads a log back, cuts off a write that a crash interrupted, and makes the rest durable.
func Open(dir string, options Options) (l *Log, metadata []byte, err error) {
	s, err := scanLog(dir, options)
	if err != nil {
		return nil, nil, err
	}
	if err := s.prepareWrites(s.path, s.end); err != nil {
		s.Close()
		return nil, nil, fmt.Errorf("cannot open the raft log %s for writing: %w", walDir(dir), err)
	}
	return s.Log, s.metadata, nil
}

func (l *Log) prepareWrites(lastSegment string, end int64) error {
	// The first release left a copy of each segment whose torn tail it cut off.
	files, err := os.ReadDir(walDir(l.dir))
	if err != nil {
		return err
	}
	for _, file := range files {
		if filepath.Ext(file.Name()) == ".broken" {
			if err := os.Remove(filepath.Join(walDir(l.dir), file.Name())); err != nil {
				return err
			}
		}
	}
	if err := retryWhileFull(func() error {
		l.makeRoom(*wal.SegmentSizeBytes + 8*slackBytes)
		return cutTail(lastSegment, end)
	}); err != nil {
		return err
	}
	// A crash may have come between the renaming of a segment and the sync of its directory.
	if err := syncDirectory(walDir(l.dir)); err != nil {
		return err
	}
	if l.syncPoint, err = os.OpenFile(syncPointPath(l.dir), os.O_WRONLY|os.O_CREATE, fileutil.PrivateFileMode); err != nil {
		return err
	}
	if l.erased, err = readErased(l.dir, l.metadata); err != nil {
		return err
	}
	return l.openWAL()
}

func (l *Log) markPath(index, term uint64) string {
	return filepath.Join(snapDir(l.dir), fmt.Sprintf("%016x-%016x.snap", term, index))
}

// receivedPath names the empty file that tells that the mark is a snapshot from another node.
func (l *Log) receivedPath(index uint64) string {
	return filepath.Join(l.dir, fmt.Sprintf("received-%016x", index))
}

// writeMark makes a mark durable: the file before the record that names it.
func (l *Log) writeMark(snapshot raftpb.Snapshot) error {
	if err := l.writeMarkFile(snapshot); err != nil {
		return err
	}
	return l.writeMarkRecord(snapshot)
}

func (l *Log) writeMarkFile(snapshot raftpb.Snapshot) error {
	l.makeRoom(0)
	if err := l.snapshotter.SaveSnap(snapshot); err != nil {
		return err
	}
	return syncDirectory(snapDir(l.dir))
}

func (l *Log) writeMarkRecord(snapshot raftpb.Snapshot) error {
	return wal.SaveMark(l.retrying(l.wal), snapshot.Metadata)
}

func syncDirectory(path string) error {
	d, err := fileutil.OpenDir(path)
	if err != nil {
		return err
	}
	defer d.Close()
	return fileutil.Fsync(d)
}

// Save appends entries and makes them, the term and the vote durable. A new commit index alone is
// only buffered; see Sync.
func (l *Log) Save(hard raftpb.HardState, entries []raftpb.Entry) error {
	bytes := RecordBytes(entries)
	if len(entries) > 0 {
		l.prewrite(bytes)
	}
	if err := l.retrying(l.wal).Save(hard, entries); err != nil {
		return fmt.Errorf("cannot write the raft log %s: %w", walDir(l.dir), err)
	}
	l.unseen += bytes
	if l.tail.isUsed {
		l.tail.bytes -= bytes
	}
	hasState := !raft.IsEmptyHardState(hard)
	l.mu.Lock()
	if hasState {
		l.hard = hard
	}
	l.append(entries)
	l.trim()
	l.mu.Unlock()
	if hasState {
		l.noteSynced()
	}
	l.noteCut()
	return nil
}

// Sync makes the commit index durable.
func (l *Log) Sync() error {
	if err := l.retrying(l.wal).Sync(); err != nil {
		return fmt.Errorf("cannot sync the raft log %s: %w", walDir(l.dir), err)
	}
	return nil
}

func (l *Log) append(entries []raftpb.Entry) {
	for _, e := range entries {
		if e.Index <= l.last {
			l.dropAfter(e.Index - 1)
		}
		l.cache = append(l.cache, e)
		l.cached += uint64(e.Size())
		l.appended += uint64(e.Size())
		l.last = e.Index
		l.terms.put(e.Index, e.Term)
		for i := range l.marks {
			if l.marks[i].index == e.Index {
				l.marks[i].bytes = l.appended
			}
		}
	}
}

func (l *Log) dropAfter(index uint64) {
	for len(l.cache) > 0 && l.cache[len(l.cache)-1].Index > index {
		l.cached -= uint64(l.cache[len(l.cache)-1].Size())
		l.cache = l.cache[:len(l.cache)-1]
	}
	// What follows must not be written over entries that messages under way still point to.
	l.cache = l.cache[:len(l.cache):len(l.cache)]
	l.last = index
}

func (l *Log) trim() {
	if l.cached <= l.options.CacheBytes && len(l.cache) <= maxCachedEntries {
		return
	}
	drop := 0
	for drop < len(l.cache)-1 && (l.cached > l.options.CacheBytes*3/4 || len(l.cache)-drop > maxCachedEntries*3/4) {
		l.cached -= uint64(l.cache[drop].Size())
		drop++
	}
	// A copy, so that what was dropped can be collected, with room for as many as until the next time.
	kept := l.cache[drop:]
	l.cache = append(make([]raftpb.Entry, 0, len(kept)*4/3+1024), kept...)
}

// Uncache says that nobody is likely to ask for entries up to index any more; who does has them read back.
// The collector goes through every entry in memory, and all writes of the cluster wait for it.
func (l *Log) Uncache(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	drop := sort.Search(len(l.cache), func(i int) bool { return l.cache[i].Index+spareEntries > index })
	if drop < spareEntries || drop < len(l.cache)/2 {
		return // not worth the copy
	}
	for i := range l.cache[:drop] {
		l.cached -= uint64(l.cache[i].Size())
	}
	l.cache = append(make([]raftpb.Entry, 0, len(l.cache)+spareEntries), l.cache[drop:]...)
}

// SaveSnapshot takes over a snapshot that was received; the log is empty after it.
func (l *Log) SaveSnapshot(snapshot raftpb.Snapshot, hard raftpb.HardState) error {
	m := snapshot.Metadata
	if hard.Commit > m.Index { // the entries after the snapshot are not saved yet
		hard.Commit = m.Index
	}
	l.makeRoom(0)
	if err := os.WriteFile(l.receivedPath(m.Index), nil, fileutil.PrivateFileMode); err != nil {
		return err
	}
	if err := syncDirectory(l.dir); err != nil {
		return err
	}
	if err := l.writeMark(snapshot); err != nil {
		return err
	}
	if err := l.retrying(l.wal).Save(hard, nil); err != nil {
		return err
	}
	l.mu.Lock()
	old := l.marks
	l.dropAfter(0)
	l.snapshot = snapshot
	l.cache, l.cached, l.last = nil, 0, m.Index
	l.marks = []mark{{index: m.Index, term: m.Term, bytes: l.appended}}
	l.terms.reset(m.Index, m.Term)
	if !raft.IsEmptyHardState(hard) {
		l.hard = hard
	}
	l.mu.Unlock()
	if err := l.retrying(l.wal).Sync(); err != nil {
		return err
	}
	l.noteSynced()
	l.noteNewestSegment()
	return l.removeBefore(old, m.Index)
}

// Mark notes that the state machine holds everything up to index durably, with the configuration
// and members of that index, and cuts the log as far as keepFrom and RetainBytes allow.
func (l *Log) Mark(index uint64, conf raftpb.ConfState, data []byte, keepFrom uint64) error {
	l.mu.RLock()
	term := l.terms.at(index)
	known := index > l.snapshot.Metadata.Index && index <= l.last
	l.mu.RUnlock()
	if !known {
		return nil
	}
	snapshot := raftpb.Snapshot{Data: data,
		Metadata: raftpb.SnapshotMetadata{Index: index, Term: term, ConfState: conf}}
	if err := l.writeMarkFile(snapshot); isPassing(err) {
		return nil // the next call tries again
	} else if err != nil {
		return err
	}
	if err := l.writeMarkRecord(snapshot); err != nil {
		return err
	}
	l.mu.Lock()
	l.snapshot = snapshot
	l.marks = append(l.marks, mark{index: index, term: term, bytes: l.appended - l.bytesAfter(index)})
	l.mu.Unlock()
	return l.dropMarks(keepFrom, l.options.RetainBytes)
}

// dropMarks lets the log begin at the newest mark that keepFrom and retainBytes allow.
func (l *Log) dropMarks(keepFrom, retainBytes uint64) error {
	l.mu.Lock()
	old := append([]mark(nil), l.marks...)
	for len(l.marks) > 1 && l.marks[1].index <= keepFrom &&
		(l.marks[1].index <= l.waived || l.appended-l.marks[1].bytes >= retainBytes) {
		l.marks = l.marks[1:]
	}
	begin := l.marks[0].index
	l.terms.cut(begin)
	drop := 0
	for drop < len(l.cache) && l.cache[drop].Index <= begin {
		l.cached -= uint64(l.cache[drop].Size())
		drop++
	}
	l.cache = l.cache[drop:]
	l.mu.Unlock()
	return l.removeBefore(old, begin)
}

// WaiveRetention lets Mark cut the log up to index, regardless of RetainBytes.
func (l *Log) WaiveRetention(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waived = index
}

func (l *Log) bytesAfter(index uint64) uint64 {
	var sum uint64
	for i := len(l.cache) - 1; i >= 0 && l.cache[i].Index > index; i-- {
		sum += uint64(l.cache[i].Size())
	}
	return sum
}

// removeBefore deletes marks and segments that the log no longer begins at. What the system does not let
// go now, the next mark removes.
func (l *Log) removeBefore(old []mark, begin uint64) error {
	if err := l.tryToRemoveBefore(old, begin); !isPassing(err) {
		return err
	}
	return nil
}

func (l *Log) tryToRemoveBefore(old []mark, begin uint64) error {
	for _, m := range old {
		if m.index < begin && m.index != 0 {
			for _, path := range []string{l.markPath(m.index, m.term), l.receivedPath(m.index)} {
				if err := os.Remove(path); err != nil && !os.IsNotExist(err) {
					return err
				}
			}
		}
	}
	if err := l.wal.ReleaseLockTo(begin); err != nil {
		return err
	}
	segments, err := listSegments(walDir(l.dir))
	if err != nil {
		return err
	}
	keep := 0
	for i, s := range segments {
		if s.index <= begin {
			keep = i
		}
	}
	if keep > 0 {
		l.readers.closeBefore(segments[keep].seq) // an open file keeps its room on the disk
	}
	for _, s := range segments[:keep] {
		locked, err := fileutil.TryLockFile(s.path, os.O_WRONLY, fileutil.PrivateFileMode)
		if err == fileutil.ErrLocked {
			break
		}
		if err != nil {
			return err
		}
		err = os.Remove(s.path)
		locked.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// Close ends the log.
func (l *Log) Close() error {
	l.GiveUp()
	l.readers.closeBefore(math.MaxUint64)
	if l.syncPoint != nil {
		l.syncPoint.Close()
	}
	if l.wal == nil {
		return nil
	}
	return l.wal.Close()
}

// ---- raft.Storage

// InitialState is what raft starts from.
func (l *Log) InitialState() (raftpb.HardState, raftpb.ConfState, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.hard, l.snapshot.Metadata.ConfState, nil
}

// Entries returns entries from lo on; fewer than asked for where the rest lies elsewhere.
func (l *Log) Entries(lo, hi, maxBytes uint64) ([]raftpb.Entry, error) {
	l.mu.RLock()
	if lo <= l.marks[0].index {
		l.mu.RUnlock()
		return nil, raft.ErrCompacted
	}
	if hi > l.last+1 {
		l.mu.RUnlock()
		return nil, raft.ErrUnavailable
	}
	if cacheFirst := l.last + 1 - uint64(len(l.cache)); lo < cacheFirst {
		l.mu.RUnlock()
		if hi > cacheFirst {
			hi = cacheFirst
		}
		return l.readBack(lo, hi, maxBytes)
	}
	defer l.mu.RUnlock()
	from := l.cache[lo-(l.last+1-uint64(len(l.cache))):]
	from = from[:hi-lo]
	var bytes uint64
	for i := range from {
		if bytes += uint64(from[i].Size()); i > 0 && bytes > maxBytes {
			return from[:i:i], nil
		}
	}
	return from[:len(from):len(from)], nil
}

// Newest returns what follows an index, from memory alone; false: a part of it would have to be read back.
func (l *Log) Newest(after uint64) ([]raftpb.Entry, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if after >= l.last {
		return nil, true
	}
	cacheFirst := l.last + 1 - uint64(len(l.cache))
	if after+1 < cacheFirst {
		return nil, false
	}
	from := l.cache[after+1-cacheFirst:]
	return from[:len(from):len(from)], true
}

// Term of an entry, the one before the first included.
func (l *Log) Term(index uint64) (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if index < l.marks[0].index {
		return 0, raft.ErrCompacted
	}
	if index > l.last {
		return 0, raft.ErrUnavailable
	}
	return l.terms.at(index), nil
}

// LastIndex is that of the newest entry.
func (l *Log) LastIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.last, nil
}

// FirstIndex is that of the oldest entry held.
func (l *Log) FirstIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.marks[0].index + 1, nil
}

// Snapshot is the newest mark.
func (l *Log) Snapshot() (raftpb.Snapshot, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.snapshot, nil
}

// BytesSinceMark tells how much was appended after the newest mark.
func (l *Log) BytesSinceMark() uint64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.appended - l.marks[len(l.marks)-1].bytes
}
