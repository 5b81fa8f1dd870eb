package main

import (
	"log"
	"os"
	"runtime/debug"
	"strings"
	"sync"

	"kvhost/etcd"
	"kvhost/raftnode"
)

// What the Go runtime holds apart from batches: the ballast, its own structures, and for each peer the
// fixed queues and buffers of etcd's transport.
const (
	baseHeapBytes = 40 << 20
	peerHeapBytes = 12 << 20
)

// limitHeap makes the collector work harder, and return memory, once batches take more than the
// strategy's share of the node's budget. It would otherwise let the heap grow to twice what is in use.
func limitHeap(memoryBytes uint64, peers int) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(int64(baseHeapBytes + peerHeapBytes*uint64(peers) + memoryBytes/4))
	}
}

// libraryLog takes what etcd and net/http would write to stderr, where a full pipe blocks the writer.
type libraryLog struct {
	mu   sync.Mutex
	host *cHost // nil: lines are dropped
}

var libraryLines libraryLog

func init() {
	etcd.RedirectLog(&libraryLines)
	log.SetOutput(&libraryLines)
	log.SetFlags(0)
}

func (l *libraryLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.host != nil {
		l.host.Log(raftnode.LogDebug, strings.TrimSpace(string(line)))
	}
	return len(line), nil
}

func (l *libraryLog) attach(host *cHost) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.host = host
}

// detach must precede the end of the host's lifetime.
func (l *libraryLog) detach(host *cHost) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.host == host {
		l.host = nil
	}
}
