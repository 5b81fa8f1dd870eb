package raftlog

import (
	"errors"

	"kvhost/etcd/wal"

	"golang.org/x/sys/unix"
)

// A save cannot wait for space once it has begun, and one that fails ends the process. On a full disk, the
// log therefore secures the space for each save first, and asks the node's reserve for no more than that.

// slackBytes covers a mark, the head of a segment, and the file system's own needs.
const slackBytes = 256 << 10

// tailClaim is space that is allocated past the end of a segment.
type tailClaim struct {
	segment uint64
	bytes   int64
	isUsed  bool // the segment is not preallocated, so every save may use up some of the claim
}

func (l *Log) makeRoom(bytes int64) {
	if l.options.MakeRoom != nil {
		l.options.MakeRoom(uint64(bytes + slackBytes))
	}
}

// makeRoomToOpen provides for the next segment. Opening also truncates the last segment and allocates it
// again, for which not every file system reuses the freed space.
func (l *Log) makeRoomToOpen() {
	l.tail = tailClaim{}
	l.makeRoom(*wal.SegmentSizeBytes)
	var disk unix.Statfs_t
	if unix.Statfs(walDir(l.dir), &disk) == nil && disk.Type != unix.EXT4_SUPER_MAGIC && disk.Type != unix.TMPFS_MAGIC {
		l.makeRoom(2**wal.SegmentSizeBytes + 8*slackBytes)
	}
}

// retryWhileFull is for the steps that truncate the last segment and allocate it again. One that fails for
// lack of space leaves a shorter segment, so the next attempt needs less.
func retryWhileFull(step func() error) (err error) {
	for attempt := 0; attempt < 5; attempt++ {
		if err = step(); !errors.Is(err, unix.ENOSPC) {
			break
		}
	}
	return err
}

// Secure returns whether a save of `bytes` will find space although the disk is full.
func (l *Log) Secure(bytes int64) bool {
	l.prewritten = bytes // Writing ahead may take space too.
	// Another program can be faster.
	for attempt := 0; attempt < 3; attempt++ {
		if l.tryToSecure(bytes) {
			return true
		}
	}
	return false
}

func (l *Log) tryToSecure(bytes int64) bool {
	var disk unix.Statfs_t
	if unix.Statfs(walDir(l.dir), &disk) != nil {
		return false
	}
	switch disk.Type {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		if err := l.claimTail(bytes); err != unix.EOPNOTSUPP {
			return err == nil
		}
	}
	l.makeRoom(bytes)
	return unix.Statfs(walDir(l.dir), &disk) == nil && int64(disk.Bavail)*int64(disk.Bsize) >= bytes+slackBytes/2
}

// claimTail suffices where files are overwritten in place, because only the last save of a segment runs
// past its end. No other program can take the claimed space, and the wal frees it when it cuts the segment.
func (l *Log) claimTail(bytes int64) error {
	if l.tail.segment == l.newestSegment && l.tail.bytes >= bytes+slackBytes/4 {
		return nil
	}
	segments, err := listSegments(walDir(l.dir))
	if err != nil || len(segments) == 0 {
		return unix.ENOENT
	}
	fd, err := unix.Open(segments[len(segments)-1].path, unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	size, err := unix.Seek(fd, 0, unix.SEEK_END)
	if err != nil {
		return err
	}
	bytes += slackBytes / 2
	l.makeRoom(bytes)
	if err = unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, size, bytes); err == nil {
		l.tail = tailClaim{l.newestSegment, bytes, size < *wal.SegmentSizeBytes}
	}
	return err
}
