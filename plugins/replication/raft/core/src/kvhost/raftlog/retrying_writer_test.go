package raftlog

import (
	"errors"
	"io"
	"strings"
	"testing"

	"kvhost/etcd/raftpb"
	"kvhost/etcd/wal"

	"golang.org/x/sys/unix"
)

// failingDisk writes half of the bytes and then fails, a number of times.
type failingDisk struct {
	segment  io.Writer
	cause    error
	failures int
}

func (d *failingDisk) Write(bytes []byte) (int, error) {
	if d.failures == 0 {
		return d.segment.Write(bytes)
	}
	d.failures--
	count, _ := d.segment.Write(bytes[:len(bytes)/2])
	return count, d.cause
}

func failWrites(t *testing.T, l *Log, cause error, failures int) {
	destination := wal.Destination(l.wal)
	if destination == nil {
		t.Fatal("this version of etcd's wal has other fields than wal.Destination expects")
	}
	segment := *destination
	if wrapper, isWrapped := segment.(retryingWriter); isWrapped {
		segment = wrapper.segment
	}
	*destination = &failingDisk{segment, cause, failures}
}

func TestAWriteThatLacksSpaceContinuesWhereItStopped(t *testing.T) {
	for _, cause := range []error{unix.ENOSPC, unix.EDQUOT} {
		var loans []uint64
		o := options(1<<10, 1<<30)
		o.MakeRoom = func(bytes uint64) { loans = append(loans, bytes) }
		dir, l := made(t, o)
		failWrites(t, l, cause, mostRetries)
		loans = nil
		save(t, l, 0, entriesOf(1, 500, 1))
		var disk unix.Statfs_t
		if err := unix.Statfs(dir, &disk); err != nil {
			t.Fatal(err)
		}
		// A request must cover the free space, which other tests change meanwhile.
		if free := disk.Bavail * uint64(disk.Bsize); len(loans) != mostRetries || loans[0] < free/2 {
			t.Fatalf("%v: with %d bytes free, the log asked the reserve for %v", cause, free, loans)
		}
		l.Close()
		l = opened(t, dir, o)
		holds(t, l, 1, 500, always(1), 1<<20)
		l.Close()
	}
}

func TestOtherFailuresOfAWriteAreReported(t *testing.T) {
	for cause, failures := range map[error]int{unix.EIO: 1, unix.ENOSPC: mostRetries + 1} {
		_, l := made(t, options(1<<10, 1<<30))
		failWrites(t, l, cause, failures)
		err := l.Save(raftpb.HardState{}, entriesOf(1, 5, 1))
		if !errors.Is(err, cause) || strings.Contains(err.Error(), "retries") != (cause == unix.ENOSPC) {
			t.Fatalf("after %v, the save returned %v", cause, err)
		}
		l.Close()
	}
}
