package raftlog

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestFillingAHoleKeepsWhatLiesBehindIt(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "segment"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	expected := make([]byte, 100_006)
	for _, at := range []int64{0, 50_000, 100_000} {
		copy(expected[at:], "record")
		if _, err := file.WriteAt([]byte("record"), at); err != nil {
			t.Fatal(err)
		}
	}
	if err := fillFirstHole(file.Name()); err != nil {
		t.Fatal(err)
	}
	if hole, _ := file.Seek(0, unix.SEEK_HOLE); hole != int64(len(expected)) {
		t.Fatalf("a hole is left at %d", hole)
	}
	if found, _ := os.ReadFile(file.Name()); !bytes.Equal(found, expected) {
		t.Fatalf("the file has changed; it has %d bytes", len(found))
	}
}

func TestEntriesOutliveManyPrewritesAndRestarts(t *testing.T) {
	o := options(1<<10, 1<<30)
	dir, l := made(t, o)
	last := uint64(0)
	for life := 0; life < 3; life++ {
		for i := 0; i < 30; i++ {
			save(t, l, last, entriesOf(last+1, last+500, 1))
			last += 500
		}
		l.Close()
		l = opened(t, dir, o)
		holds(t, l, 1, last, always(1), 1<<20)
	}
	l.Close()
}
