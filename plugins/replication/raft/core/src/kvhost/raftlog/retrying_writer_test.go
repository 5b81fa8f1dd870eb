package raftlog

import (
	"errors"
	"io"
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
		loans := 0
		o := options(1<<10, 1<<30)
		o.MakeRoom = func(uint64) { loans++ }
		dir, l := made(t, o)
		failWrites(t, l, cause, mostRetries)
		loans = 0
		save(t, l, 0, entriesOf(1, 500, 1))
		if loans != mostRetries {
			t.Fatalf("%v: the log asked the reserve %d times", cause, loans)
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
		if err := l.Save(raftpb.HardState{}, entriesOf(1, 5, 1)); !errors.Is(err, cause) {
			t.Fatalf("after %v, the save returned %v", cause, err)
		}
		l.Close()
	}
}
