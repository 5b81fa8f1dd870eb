package raftlog

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"
	"kvhost/etcd/raftpb"
)

const (
	// Readers that are kept for who reads on: followers that lag, and the state machine.
	idleReaders = 4
	// Between a read that the system refused and the next.
	readPause = 50 * time.Millisecond
)

// ErrGivenUp is wrapped by the error of a read that waited when the log was to be closed.
var ErrGivenUp = errors.New("the read was cancelled")

// readers are those that wait where they stopped. One for all would look for its place in a segment again
// and again, as soon as two read in turns.
type readers struct {
	dir string

	mu   sync.Mutex
	idle []*segmentReader // the one used last is at the end
}

func (r *readers) take(lo uint64) *segmentReader {
	r.mu.Lock()
	defer r.mu.Unlock()
	found := -1
	for i, reader := range r.idle {
		if reader.next == lo {
			found = i
		}
	}
	if found < 0 && len(r.idle) < idleReaders {
		return &segmentReader{dir: r.dir}
	}
	if found < 0 {
		found = 0
	}
	taken := r.idle[found]
	r.idle = append(r.idle[:found], r.idle[found+1:]...)
	return taken
}

func (r *readers) put(reader *segmentReader) {
	if reader.file == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.idle = append(r.idle, reader)
}

// closeBefore ends those that wait in segments below seq.
func (r *readers) closeBefore(seq uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	kept := r.idle[:0]
	for _, reader := range r.idle {
		if reader.seq < seq {
			reader.close()
		} else {
			kept = append(kept, reader)
		}
	}
	r.idle = kept
}

// readBack waits while the system refuses to open a file: raft takes any error for the end.
func (l *Log) readBack(lo, hi, maxBytes uint64) ([]raftpb.Entry, error) {
	reader := l.readers.take(lo)
	defer func() { l.readers.put(reader) }()
	for isTold := false; ; isTold = true {
		entries, err := reader.read(lo, hi, maxBytes, func(index uint64) uint64 {
			l.mu.RLock()
			defer l.mu.RUnlock()
			return l.terms.at(index)
		})
		if err == nil || !isPassing(err) {
			return entries, err
		}
		if !isTold {
			l.options.Logger.Error("old raft log entries are temporarily unreadable", zap.Error(err))
		}
		select {
		case <-l.givenUp:
			return nil, fmt.Errorf("%w: %v", ErrGivenUp, err)
		case <-time.After(readPause):
		}
	}
}

// GiveUp ends the reads that wait, and lets no other wait.
func (l *Log) GiveUp() { l.endOnce.Do(func() { close(l.givenUp) }) }
