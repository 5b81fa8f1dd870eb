package raftlog

import (
	"errors"
	"fmt"
	"io"

	"kvhost/etcd/wal"

	"golang.org/x/sys/unix"
)

// The last retry asks the reserve for 8 MiB more than the write needs.
const mostRetries = 6

// retryingWriter continues a write that lacks space with space from the node's reserve. Secure cannot
// prevent that failure on a copy-on-write file system, where it only checks the free space: that figure is
// an estimate, and another program can take the space. Unlike a failed sync, a failed write loses nothing
// that was written before. It runs on the goroutine that saves, and is replaced with each segment.
type retryingWriter struct {
	segment io.Writer
	log     *Log
}

func (w retryingWriter) Write(bytes []byte) (int, error) {
	written := 0
	for retries := 0; ; retries++ {
		count, err := w.segment.Write(bytes[written:])
		written += count
		if !errors.Is(err, unix.ENOSPC) && !errors.Is(err, unix.EDQUOT) {
			return written, err
		}
		var disk unix.Statfs_t
		if retries == mostRetries || unix.Statfs(walDir(w.log.dir), &disk) != nil {
			return written, fmt.Errorf("%d retries found no space; free some on this disk, and restart the node: %w", retries, err)
		}
		// The reserve gives only what exceeds the reported free space, so the request includes that space.
		free := int64(disk.Bavail) * int64(disk.Bsize)
		// The margin doubles with each retry. makeRoom itself adds the first slackBytes of it.
		margin := int64(slackBytes) << retries
		w.log.makeRoom(free + int64(len(bytes)-written) + margin - slackBytes)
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
