package raftnode

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"kvhost/etcd/wal"
)

func TestAnAllocationThatFailedOnceDoesNotEndTheNodeLater(t *testing.T) {
	before := *wal.SegmentSizeBytes
	*wal.SegmentSizeBytes = 64 << 10
	t.Cleanup(func() { *wal.SegmentSizeBytes = before })
	c := newFakeCluster(t, "node1")
	c.start("node1")
	c.put("node1", "first")
	config := c.configs["node1"]
	if err := os.Mkdir(config.dir()+"/wal/1.tmp", 0700); err != nil { // where the next segment but one is made
		t.Fatal(err)
	}
	filler := strings.Repeat("x", 10<<10)
	for i := 0; i < 40; i++ {
		c.put("node1", fmt.Sprint(i, filler))
	}
	c.same(41, "node1")
}

func TestWhatIsCommittedIsAppliedBeforeTheNodeStops(t *testing.T) {
	c := newFakeCluster(t, "node1")
	c.start("node1")
	c.put("node1", "first")
	h := c.hosts["node1"]
	thaw := make(chan struct{})
	h.mu.Lock()
	h.frozen = thaw
	h.mu.Unlock()
	log := h.node.raft.log
	for i := 0; i < 5; i++ {
		before, _, _ := log.InitialState()
		h.propose(fmt.Sprint("batch ", i), time.Minute)
		c.eventually("it is committed", func() bool {
			hard, _, _ := log.InitialState()
			return hard.Commit > before.Commit
		})
	}
	stopped := make(chan struct{})
	go func() {
		h.node.Stop()
		close(stopped)
	}()
	c.eventually("the node stops", h.node.isStopping)
	time.Sleep(100 * time.Millisecond)
	h.mu.Lock()
	h.frozen = nil
	h.mu.Unlock()
	close(thaw)
	<-stopped
	if got := h.batches(); len(got) != 6 {
		t.Fatalf("%d of 6 committed batches were applied", len(got))
	}
}
