package raftlog

import (
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	"kvhost/etcd/raftpb"
	"kvhost/etcd/wal"
)

func smallSegments(t *testing.T, bytes int64) {
	before := *wal.SegmentSizeBytes
	*wal.SegmentSizeBytes = bytes
	t.Cleanup(func() { *wal.SegmentSizeBytes = before })
}

// withoutDescriptors runs something while this process may open no file.
func withoutDescriptors(t *testing.T, run func()) {
	t.Helper()
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 0, Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
			t.Fatal(err)
		}
	}()
	run()
}

func TestASegmentThatCouldNotBeMadeOnceEndsNothing(t *testing.T) {
	smallSegments(t, 16<<10)
	o := options(1<<20, 1<<30)
	dir, l := made(t, o)
	// In the way of the second allocation, long before its segment is needed.
	if err := os.Mkdir(nextSegments(dir)[1], 0700); err != nil {
		t.Fatal(err)
	}
	for i := uint64(0); i < 100; i++ {
		if err := l.Provide(); err != nil {
			t.Fatal(err)
		}
		save(t, l, i*20, entriesOf(i*20+1, i*20+20, 1))
		if i%10 == 9 {
			if err := l.Mark(i*20, raftpb.ConfState{Voters: []uint64{1}}, nil, 0); err != nil {
				t.Fatal(err)
			}
		}
	}
	if segments, err := listSegments(walDir(dir)); err != nil || len(segments) < 4 {
		t.Fatalf("%d segments (%v); the test wants several", len(segments), err)
	}
	l.Close()
	l = opened(t, dir, o)
	defer l.Close()
	holds(t, l, 181, 2000, always(1), 1<<20) // from the first mark on
	if hard, _, _ := l.InitialState(); hard.Commit != 99*20 {
		t.Fatalf("the state read back is %+v", hard)
	}
}

// etcd's wal allocates the next segment in the background.
func waitForNextSegment(l *Log) {
	for !l.hasNextSegment() {
		time.Sleep(time.Millisecond)
	}
}

func TestASlowAllocationIsWaitedFor(t *testing.T) {
	dir, l := made(t, options(1<<20, 1<<30))
	defer l.Close()
	waitForNextSegment(l)
	before := l.wal
	if err := os.Truncate(nextSegments(dir)[0], 100); err != nil { // as if it had just begun
		t.Fatal(err)
	}
	l.unseen = *wal.SegmentSizeBytes
	if err := l.Provide(); err != nil || l.wal != before {
		t.Fatalf("the log was opened anew, or says %v", err)
	}
}

func TestNothingIsSavedWhileNoSegmentCanBeMade(t *testing.T) {
	smallSegments(t, 16<<10)
	dir, l := made(t, options(1<<20, 1<<30))
	defer l.Close()
	save(t, l, 0, entriesOf(1, 10, 1))
	waitForNextSegment(l)
	if err := os.Remove(nextSegments(dir)[0]); err != nil {
		t.Fatal(err)
	}
	withoutDescriptors(t, func() {
		l.unseen = *wal.SegmentSizeBytes
		for i := 0; i < 2; i++ {
			if err := l.Provide(); !errors.Is(err, ErrNoSegment) {
				t.Errorf("without descriptors it says %v", err)
			}
		}
	})
	if err := l.Provide(); err != nil {
		t.Fatal(err)
	}
	save(t, l, 5, entriesOf(11, 20, 1))
	holds(t, l, 1, 20, always(1), 1<<20)
}

func TestALogThatMayNotBeOpenedNowIsNotDamaged(t *testing.T) {
	o := options(1<<20, 1<<20)
	dir, l := made(t, o)
	save(t, l, 3, entriesOf(1, 10, 1))
	if err := l.Mark(3, raftpb.ConfState{Voters: []uint64{1}}, []byte("members"), 0); err != nil {
		t.Fatal(err)
	}
	l.Close()
	withoutDescriptors(t, func() {
		if _, _, err := Open(dir, o); !errors.Is(err, syscall.EMFILE) {
			t.Errorf("without descriptors it says %v", err)
		}
	})
	l = opened(t, dir, o)
	defer l.Close()
	holds(t, l, 4, 10, always(1), 1<<20)
}
