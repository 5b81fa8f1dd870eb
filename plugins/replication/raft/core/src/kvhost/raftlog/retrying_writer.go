package raftlog

import (
	"errors"
	"io"

	"kvhost/etcd/wal"

	"golang.org/x/sys/unix"
)

// The last retry asks the reserve for 8 MiB more than the write needs.
const mostRetries = 6

// retryingWriter continues a write that lacks space with space from the node's reserve. Secure cannot
// prevent that failure on a copy-on-write file system: another program can take the space that it has
// found, and btrfs reports some free space that a write cannot use. Unlike a failed sync, a failed write
// loses nothing that was written before.
type retryingWriter struct {
	segment io.Writer
	log     *Log
}

func (w retryingWriter) Write(bytes []byte) (int, error) {
	written := 0
	for retries := 0; ; retries++ {
		count, err := w.segment.Write(bytes[written:])
		written += count
		if retries == mostRetries || !errors.Is(err, unix.ENOSPC) && !errors.Is(err, unix.EDQUOT) {
			return written, err
		}
		// The reserve gives only what exceeds the reported free space, which has not sufficed.
		var disk unix.Statfs_t
		if unix.Statfs(walDir(w.log.dir), &disk) != nil {
			return written, err
		}
		free := int64(disk.Bavail) * int64(disk.Bsize)
		w.log.makeRoom(free + int64(len(bytes)-written) + slackBytes<<retries - slackBytes)
	}
}

// retrying makes the writes to the current segment of w retry, and returns w.
func (l *Log) retrying(w *wal.WAL) *wal.WAL {
	if destination := wal.Destination(w); destination != nil {
		if _, isWrapped := (*destination).(retryingWriter); !isWrapped {
			*destination = retryingWriter{*destination, l}
		}
	}
	return w
}
