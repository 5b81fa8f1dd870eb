package raftlog

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"kvhost/etcd/raftpb"
	"kvhost/etcd/wal"
)

// withEntriesToErase returns a log with the entries 1 to 3000 of term 1 in several segments.
func withEntriesToErase(t *testing.T) (string, *Log, Options) {
	size := *wal.SegmentSizeBytes
	*wal.SegmentSizeBytes = 64 << 10
	t.Cleanup(func() { *wal.SegmentSizeBytes = size })
	o := options(300, 1<<30)
	dir, l := made(t, o)
	for i := uint64(0); i < 3000; i += 500 {
		save(t, l, i+500, entriesOf(i+1, i+500, 1))
	}
	return dir, l, o
}

func filesWith(t *testing.T, dir, text string) (found []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		if bytes.Contains(data, []byte(text)) {
			found = append(found, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// markAndErase is one round of a node whose state is durable up to `durable`.
func markAndErase(t *testing.T, l *Log, durable, index uint64) uint64 {
	t.Helper()
	if err := l.Mark(durable, raftpb.ConfState{Voters: []uint64{1}}, []byte("members"), durable); err != nil {
		t.Fatal(err)
	}
	if err := l.Erase(index, durable); err != nil {
		t.Fatal(err)
	}
	if err := l.Provide(); err != nil {
		t.Fatal(err)
	}
	return l.ErasedThrough()
}

func requireErased(t *testing.T, dir string, erased, expected uint64, text string) {
	t.Helper()
	if found := filesWith(t, dir, text); erased != expected || len(found) != 0 {
		t.Fatalf("erased through %d, expected %d; %q is in %v", erased, expected, text, found)
	}
}

func TestAnIdleLogIsErasedOnce(t *testing.T) {
	dir, l, o := withEntriesToErase(t)
	if found := filesWith(t, dir, "of term 1"); len(found) < 2 {
		t.Fatalf("the old entries are only in %v", found)
	}
	requireErased(t, dir, markAndErase(t, l, 3000, 3000), 3000, "of term 1")
	l.Close()
	l = opened(t, dir, o)
	if hard, conf, _ := l.InitialState(); hard.Commit != 3000 || hard.Term != 1 || len(conf.Voters) != 1 {
		t.Fatalf("the state read back is %+v, %+v", hard, conf)
	}
	for i := uint64(3000); i < 6000; i += 500 {
		save(t, l, i+500, entriesOf(i+1, i+500, 2))
	}
	l.Close()
	l = opened(t, dir, o)
	defer l.Close()
	requireErased(t, dir, markAndErase(t, l, 3100, 3000), 3000, "of term 1")
	holds(t, l, 3001, 6000, always(2), 1000)
	requireErased(t, dir, markAndErase(t, l, 6000, 6000), 6000, "of term 2")
}

func TestAnErasureKeepsTheEntriesAboveItsMark(t *testing.T) {
	// The state becomes durable up to the entry before the clean segment, its first one, or a later one.
	for durable := uint64(3020); durable <= 3022; durable++ {
		dir, l, o := withEntriesToErase(t)
		save(t, l, 3000, entriesOf(3001, 3010, 1)) // The next leader replaces these.
		save(t, l, 3020, entriesOf(3001, 3020, 2))
		if markAndErase(t, l, 2990, 3000) != 0 || markAndErase(t, l, 3005, 3000) != 0 {
			t.Fatal("the erasure is confirmed too early")
		}
		holds(t, l, 3006, 3020, always(2), 100)
		last := durable
		if durable > 3020 {
			last = 3021 + 100*(durable-3021)
			save(t, l, last, entriesOf(3021, last, 2))
		}
		requireErased(t, dir, markAndErase(t, l, durable, 3000), 3000, "of term 1")
		l.Close()
		l = opened(t, dir, o)
		holds(t, l, durable+1, last, always(2), 100)
		l.Close()
	}
}

func TestAnErasureFollowsAReceivedSnapshot(t *testing.T) {
	dir, l, o := withEntriesToErase(t)
	snapshot := raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{Index: 5000, Term: 2, ConfState: raftpb.ConfState{Voters: []uint64{1}}}}
	if err := l.SaveSnapshot(snapshot, raftpb.HardState{Term: 2, Vote: 7, Commit: 5000}); err != nil {
		t.Fatal(err)
	}
	requireErased(t, dir, markAndErase(t, l, 5000, 4000), 4000, "of term 1")
	l.Close()
	l = opened(t, dir, o)
	defer l.Close()
	if hard, _, _ := l.InitialState(); hard.Vote != 7 {
		t.Fatalf("the vote is lost: %+v", hard)
	}
	save(t, l, 5000, entriesOf(5001, 5050, 2))
	holds(t, l, 5001, 5050, always(2), 100)
}

func TestAnErasureResumesAfterACrashAtEachStep(t *testing.T) {
	for crashAfter := 1; crashAfter <= 6; crashAfter++ {
		dir, l, o := withEntriesToErase(t)
		segments, _ := listSegments(walDir(dir))
		steps := []func() error{
			func() error { return l.Mark(3000, raftpb.ConfState{Voters: []uint64{1}}, nil, 3000) },
			func() error { return l.dropMarks(3000, 0) },
			func() error {
				err := l.wal.Close()
				l.wal = nil
				if err != nil {
					return err
				}
				return writeAllocated(nextSegments(dir)[0], []byte("torn"))
			},
			func() error { return l.writeSegment(segments[len(segments)-1], 3000) },
			l.reopen,
			func() error { return l.tryToRemoveBefore(nil, 3000) },
		}
		for _, step := range steps[:crashAfter] {
			if err := step(); err != nil {
				t.Fatal(err)
			}
		}
		l.Close()
		l = opened(t, dir, o)
		if last, _ := l.LastIndex(); last != 3000 || l.ErasedThrough() != 0 {
			t.Fatalf("after step %d, the log ends at %d and is erased through %d", crashAfter, last, l.ErasedThrough())
		}
		requireErased(t, dir, markAndErase(t, l, 3000, 3000), 3000, "of term 1")
		save(t, l, 3000, entriesOf(3001, 3050, 2))
		l.Close()
		l = opened(t, dir, o)
		holds(t, l, 3001, 3050, always(2), 100)
		l.Close()
	}
}

func TestAnErasureWaitsForSpace(t *testing.T) {
	dir, l, _ := withEntriesToErase(t)
	defer l.Close()
	if err := l.Mark(3000, raftpb.ConfState{Voters: []uint64{1}}, nil, 3000); err != nil {
		t.Fatal(err)
	}
	*wal.SegmentSizeBytes = 1 << 60 // No disk has space for such a segment.
	err := l.Erase(3000, 3000)
	*wal.SegmentSizeBytes = 64 << 10
	if err != nil || l.ErasedThrough() != 0 {
		t.Fatalf("erased through %d: %v", l.ErasedThrough(), err)
	}
	save(t, l, 3010, entriesOf(3001, 3010, 2))
	requireErased(t, dir, markAndErase(t, l, 3010, 3000), 3000, "of term 1")
}

func TestWithoutAnErasureNoFileChanges(t *testing.T) {
	dir, l, _ := withEntriesToErase(t)
	defer l.Close()
	markAndErase(t, l, 2000, 0)
	holds(t, l, 1, 3000, always(1), 1000)
	if info, err := os.Stat(syncPointPath(dir)); err != nil || info.Size() != erasedOffset {
		t.Fatalf("the file synced has changed its size: %v, %v", info, err)
	}
}
