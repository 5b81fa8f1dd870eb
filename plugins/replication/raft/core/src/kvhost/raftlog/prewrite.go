package raftlog

import (
	"os"

	"golang.org/x/sys/unix"
)

// etcd's wal allocates its segments and does not write them. The first write to each block then changes the
// file's extents, and a sync that must save those takes twice as long. So the blocks
// that the next saves will fill are written before, many with one sync.

const (
	// Written at once. A save of more than a quarter of it gains less than the second write costs.
	prewriteBytes = 512 << 10
	// The kernel keeps what one call brings as one piece of memory, and goes through all of it at every sync.
	prewritePiece = 16 << 10
)

// prewrite is called before a save of about so many bytes, whose sync covers what is written here.
func (l *Log) prewrite(bytes int64) {
	if l.prewritten -= bytes; l.prewritten >= 0 {
		return
	}
	l.prewritten = 0
	if bytes > prewriteBytes/4 {
		return
	}
	l.prewritten = prewriteBytes - bytes
	// Whatever fails here costs speed alone; the save tells of a disk that is broken.
	if segments, err := listSegments(walDir(l.dir)); err == nil && len(segments) > 0 {
		_ = fillFirstHole(segments[len(segments)-1].path)
	}
}

// fillFirstHole changes neither bytes nor size of a file that nobody writes to meanwhile: it writes back what
// it reads, so a file system that is mistaken about its holes does no harm.
func fillFirstHole(path string) error {
	fd, err := unix.Open(path, os.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	hole, err := unix.Seek(fd, 0, unix.SEEK_HOLE)
	if err != nil {
		return err
	}
	// What the kernel reads ahead would pass for data the next time.
	if err := unix.Fadvise(fd, 0, 0, unix.FADV_RANDOM); err != nil {
		return err
	}
	var piece [prewritePiece]byte
	for at := hole; at < hole+prewriteBytes; at += prewritePiece {
		count, err := unix.Pread(fd, piece[:], at)
		if err != nil || count == 0 {
			return err
		}
		if _, err := unix.Pwrite(fd, piece[:count], at); err != nil {
			return err
		}
	}
	return nil
}
