package raftlog

import (
	"errors"
	"testing"
	"time"

	"kvhost/etcd/raftpb"
)

func readOld(t *testing.T, l *Log, from, count uint64) {
	t.Helper()
	entries, err := l.Entries(from, from+count, 1<<20)
	if err != nil || uint64(len(entries)) != count || entries[0].Index != from {
		t.Fatalf("%d entries from %d: %v", len(entries), from, err)
	}
}

func withOldEntries(t *testing.T) *Log {
	_, l := made(t, options(2000, 1<<30))
	t.Cleanup(func() { l.Close() })
	for i := uint64(0); i < 100; i++ {
		save(t, l, i*10, entriesOf(i*10+1, i*10+10, 1))
	}
	return l
}

func TestWhoReadsInTurnsKeepsItsPlace(t *testing.T) {
	l := withOldEntries(t)
	begins := []uint64{1, 301, 601}
	for i := uint64(0); i < 10; i++ {
		for _, begin := range begins {
			waits := false
			for _, reader := range l.readers.idle {
				waits = waits || reader.next == begin+i*10
			}
			if i > 0 && !waits {
				t.Fatalf("who reads from %d on has lost its place after %d reads", begin, i)
			}
			readOld(t, l, begin+i*10, 10)
		}
	}
}

func TestAReadWaitsForADescriptor(t *testing.T) {
	l := withOldEntries(t)
	read := make(chan error, 1)
	withoutDescriptors(t, func() {
		go func() {
			_, err := l.Entries(1, 11, 1<<20)
			read <- err
		}()
		select {
		case err := <-read:
			t.Errorf("without descriptors it says %v", err)
			read <- nil
		case <-time.After(3 * readPause):
		}
	})
	if err := <-read; err != nil {
		t.Fatal(err)
	}
	// And who closes the log does not wait for it.
	withoutDescriptors(t, func() {
		time.AfterFunc(2*readPause, l.GiveUp)
		if _, err := l.Entries(500, 511, 1<<20); !errors.Is(err, ErrGivenUp) {
			t.Errorf("a read that was given up says %v", err)
		}
	})
}

func TestAMarkWaitsForADescriptor(t *testing.T) {
	l := withOldEntries(t)
	conf := raftpb.ConfState{Voters: []uint64{1}}
	withoutDescriptors(t, func() {
		if err := l.Mark(500, conf, nil, 500); err != nil {
			t.Errorf("without descriptors it says %v", err)
		}
	})
	if err := l.Mark(500, conf, nil, 500); err != nil {
		t.Fatal(err)
	}
	if mark, _ := l.Snapshot(); mark.Metadata.Index != 500 {
		t.Fatalf("the newest mark is %d", mark.Metadata.Index)
	}
}

func TestTheNewestAreToldWithoutTheDisk(t *testing.T) {
	l := withOldEntries(t)
	withoutDescriptors(t, func() { // whoever reads back waits for one
		if newest, isWhole := l.Newest(0); isWhole || newest != nil {
			t.Errorf("of 1000 entries %d are said to be all, and in memory", len(newest))
		}
		newest, isWhole := l.Newest(990)
		if !isWhole || len(newest) != 10 || newest[0].Index != 991 {
			t.Errorf("after 990 there are %d entries, all of them: %v", len(newest), isWhole)
		}
		if newest, isWhole := l.Newest(1000); !isWhole || len(newest) != 0 {
			t.Errorf("after the last one there are %d entries", len(newest))
		}
	})
}

func TestWhatAllHaveLeavesMemoryAndCanStillBeRead(t *testing.T) {
	_, l := made(t, options(1<<30, 1<<30))
	defer l.Close()
	const last = 5 * spareEntries
	save(t, l, last, entriesOf(1, last, 1))
	l.Uncache(4 * spareEntries)
	_, hasSpare := l.Newest(3 * spareEntries)
	_, hasOlder := l.Newest(3*spareEntries - 1)
	if !hasSpare || hasOlder || l.cached != l.bytesAfter(0) {
		t.Fatalf("%d entries are in memory, counted as %d bytes", len(l.cache), l.cached)
	}
	holds(t, l, 1, last, always(1), 1<<20)
}
