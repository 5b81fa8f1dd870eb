package raftlog

import (
	"bytes"
	"encoding/hex"
	"os"
	"testing"

	"kvhost/etcd/raftpb"
)

func lastSegment(t *testing.T, dir string) (path string, content []byte, end int) {
	t.Helper()
	s, err := scanLog(dir, options(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	if content, err = os.ReadFile(s.path); err != nil {
		t.Fatal(err)
	}
	return s.path, content, int(s.end)
}

func replaceFile(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, 0600); err != nil {
		t.Fatal(err)
	}
}

func TestEveryLostSectorIsNoticed(t *testing.T) {
	smallSegments(t, 64<<10)
	dir, l := made(t, options(1<<20, 1<<20))
	for i := uint64(1); i <= 100; i++ {
		save(t, l, i, entriesOf(i, i, 1))
	}
	l.Close()
	path, content, end := lastSegment(t, dir)
	check := func(upTo int) {
		for at := 0; at < upTo; at += sectorBytes {
			lost := append([]byte(nil), content...)
			copy(lost[at:], make([]byte, sectorBytes))
			replaceFile(t, path, lost)
			if _, _, err := Inspect(dir, l.options); err == nil {
				t.Errorf("the loss of the sector at %d of %d bytes is not noticed", at, end)
			}
		}
	}
	check(end - 100) // the last state record alone is no loss
	// The first release wrote no sync point, and a power cut may lose it.
	if err := os.Remove(syncPointPath(dir)); err != nil {
		t.Fatal(err)
	}
	check(end - 2*sectorBytes)
}

func TestAnySubsetOfTheLastWriteOpens(t *testing.T) {
	smallSegments(t, 64<<10)
	o := options(1<<20, 1<<20)
	dir, l := made(t, o)
	save(t, l, 5, entriesOf(1, 10, 1))
	_, _, synced := lastSegment(t, dir)
	point, _ := os.ReadFile(syncPointPath(dir))
	for commit := uint64(6); commit <= 10; commit++ { // these are buffered, and share the next sync
		if err := l.Save(raftpb.HardState{Term: 1, Commit: commit}, nil); err != nil {
			t.Fatal(err)
		}
	}
	save(t, l, 60, entriesOf(11, 60, 1))
	l.Close()
	path, content, end := lastSegment(t, dir)
	first := synced / sectorBytes
	sectors := (end-1)/sectorBytes - first + 1
	for persisted := 0; persisted < 1<<sectors; persisted++ {
		torn := append([]byte(nil), content...)
		for at := synced; at < end; at++ {
			if persisted>>(at/sectorBytes-first)&1 == 0 {
				torn[at] = 0
			}
		}
		replaceFile(t, path, torn)
		replaceFile(t, syncPointPath(dir), point)
		l = opened(t, dir, o)
		last, _ := l.LastIndex()
		if last < 10 {
			t.Fatalf("with the sectors %b the log ends at %d", persisted, last)
		}
		save(t, l, last, entriesOf(last+1, last+1, 1))
		l.Close()
		l = opened(t, dir, o)
		holds(t, l, 1, last+1, always(1), 1<<20)
		l.Close()
	}
}

func TestEveryMissingSegmentIsNoticed(t *testing.T) {
	smallSegments(t, 4096)
	dir, l := made(t, options(1<<20, 1<<30))
	for i := uint64(1); i <= 200; i++ {
		save(t, l, i, entriesOf(i, i, 1))
	}
	l.Close()
	segments, _ := listSegments(walDir(dir))
	if len(segments) < 3 {
		t.Fatalf("%d segments; the test wants several", len(segments))
	}
	for _, segment := range segments {
		content, _ := os.ReadFile(segment.path)
		os.Remove(segment.path)
		if _, _, err := Inspect(dir, l.options); err == nil {
			t.Errorf("the loss of %s is not noticed", segment.path)
		}
		replaceFile(t, segment.path, content)
	}
}

func TestEntriesReplacedBelowAMarkStayAway(t *testing.T) {
	o := options(1<<20, 1<<30)
	dir, l := made(t, o)
	save(t, l, 2, entriesOf(1, 9, 3))
	snapshot := raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{Index: 5, Term: 2}}
	if err := l.SaveSnapshot(snapshot, raftpb.HardState{Term: 4, Commit: 5}); err != nil {
		t.Fatal(err)
	}
	l.Close()
	l = opened(t, dir, o)
	defer l.Close()
	holds(t, l, 6, 5, always(2), 1<<20)
}

func TestOpenKeepsOnlyTheCacheAndNoBrokenFiles(t *testing.T) {
	o := options(2000, 1<<30)
	dir, l := made(t, o)
	save(t, l, 5000, entriesOf(1, 5000, 1))
	l.Close()
	path, _, _ := lastSegment(t, dir)
	replaceFile(t, path+".broken", nil)
	l = opened(t, dir, o)
	defer l.Close()
	if _, err := os.Stat(path + ".broken"); !os.IsNotExist(err) || l.cached > o.CacheBytes {
		t.Fatalf("%d bytes are cached, and the copy gives %v", l.cached, err)
	}
	holds(t, l, 1, 5000, always(1), 1<<20)
}

func TestTheSyncPointKeepsItsFormat(t *testing.T) {
	fixture, _ := hex.DecodeString("01000000" + "0200000000000000" + "0300000000000000" + "0400000000000000" +
		"0100000000000000" + "bb744b98")
	point := syncPoint{term: 2, vote: 3, commit: 4, commitTerm: 1}
	if data := point.encode([]byte("who")); !bytes.Equal(data[:], fixture) {
		t.Fatalf("it is written as %x", data)
	}
	dir := t.TempDir()
	replaceFile(t, syncPointPath(dir), fixture)
	for metadata, expected := range map[string]syncPoint{"who": point, "another log": {}} {
		if found, err := readSyncPoint(dir, []byte(metadata)); err != nil || found != expected {
			t.Errorf("for %q it is read as %+v, %v", metadata, found, err)
		}
	}
}

// A follower acknowledges entries before it learns that they are committed.
func TestAMissingSegmentOfUncommittedEntriesIsNoticed(t *testing.T) {
	smallSegments(t, 4096)
	dir, l := made(t, options(1<<20, 1<<30))
	defer l.Close()
	for i := uint64(1); i <= 200; i++ {
		save(t, l, 1, entriesOf(i, i, 1))
		segments, _ := listSegments(walDir(dir))
		newest := segments[len(segments)-1].path
		if err := os.Rename(newest, dir+"/aside"); err != nil {
			t.Fatal(err)
		}
		if _, _, err := Inspect(dir, l.options); err == nil {
			t.Fatalf("after entry %d, the loss of %s is not noticed", i, newest)
		}
		if err := os.Rename(dir+"/aside", newest); err != nil {
			t.Fatal(err)
		}
	}
}
