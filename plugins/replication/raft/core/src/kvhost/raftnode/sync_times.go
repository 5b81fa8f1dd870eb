package raftnode

import (
	"math/bits"
	"sync"
	"time"
)

const (
	firstSyncBound = 10 * time.Microsecond
	syncBuckets    = 24
)

// syncHistogram is the member "log_syncs" of the status, from which the host makes a metric.
// Bucket i counts the durations up to firstSyncBound << i that no earlier bucket counts.
type syncHistogram struct {
	Counts [syncBuckets]uint64 `json:"counts"`
	SumNs  uint64              `json:"sum_ns"`
}

// syncTimes records how long it takes to make log entries durable. Any goroutine may use it.
type syncTimes struct {
	mu        sync.Mutex
	histogram syncHistogram
}

func (s *syncTimes) record(took time.Duration) {
	bucket := bits.Len64(uint64((took - 1) / firstSyncBound))
	if bucket >= syncBuckets {
		bucket = syncBuckets - 1
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.histogram.Counts[bucket]++
	s.histogram.SumNs += uint64(took)
}

func (s *syncTimes) read() syncHistogram {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.histogram
}
