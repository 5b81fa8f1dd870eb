package raftnode

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"kvhost/etcd/raftpb"

	"kvhost/raftlog"
)

func statusOf(t *testing.T, n *Node) (s nodeStatus) {
	t.Helper()
	if err := json.Unmarshal(n.Status(), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestTheStatusDoesNotWaitForTheLogsDisk(t *testing.T) {
	c := newFakeCluster(t, "node1")
	config := c.configs["node1"]
	config.LogCache = 5000
	c.configs["node1"] = config
	c.start("node1")
	c.put("node1", "first")
	h := c.hosts["node1"]
	thaw := make(chan struct{})
	h.mu.Lock()
	h.frozen = thaw
	h.mu.Unlock()
	log := h.node.raft.log
	for i := 0; i < 10; i++ {
		before, _ := log.LastIndex()
		h.propose(fmt.Sprint(i, strings.Repeat("x", 2000)), time.Minute)
		c.eventually("it is in the log", func() bool {
			last, _ := log.LastIndex()
			return last > before
		})
	}
	if _, isWhole := log.Newest(h.node.raft.applier.appliedIndex()); isWhole {
		t.Fatal("the test wants entries that only the disk holds")
	}
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	// Who reads back waits for a descriptor now, as long as for a disk that does not answer.
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 0, Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	told := make(chan nodeStatus, 1)
	go func() { told <- statusOf(t, h.node) }()
	select {
	case s := <-told:
		if last, _ := log.LastIndex(); s.LastBatchIndex != last || s.AppliedIndex >= last {
			t.Errorf("the log ends at %d; the status tells of batches up to %d, and that %d is applied", last, s.LastBatchIndex, s.AppliedIndex)
		}
	case <-time.After(5 * time.Second):
		t.Error("the status waits for the disk")
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	h.mu.Lock()
	h.frozen = nil
	h.mu.Unlock()
	close(thaw)
	c.same(11, "node1")
}

func TestTheStatusSaysThatWritesAreRefused(t *testing.T) {
	c := newFakeCluster(t, "node1")
	c.start("node1")
	c.put("node1", "first")
	node := c.hosts["node1"].node
	c.eventually("all is applied", func() bool {
		s := statusOf(t, node)
		return s.Obstacle == "" && s.AppliedIndex == s.LastIndex
	})
	for _, why := range []string{"the disk is full", ""} {
		node.isWaiting(&node.stateFull, why)
		if s := statusOf(t, node); s.Obstacle != why || s.Role != "leader" {
			t.Errorf("expected %q, the status of the %s says %q", why, s.Role, s.Obstacle)
		}
	}
}

func TestWhatLeadersOrderForThemselvesIsNoBatch(t *testing.T) {
	dir, options := t.TempDir(), raftlog.Options{CacheBytes: 1 << 20, RetainBytes: 1 << 20, Logger: zap.NewNop()}
	if err := raftlog.Create(dir, nil, raftpb.Snapshot{}, options); err != nil {
		t.Fatal(err)
	}
	log, _, err := raftlog.Open(dir, options)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	var entries []raftpb.Entry
	for index, data := range []string{"batch", "batch", "", "batch", "", ""} {
		entries = append(entries, raftpb.Entry{Index: uint64(index) + 1, Term: 1, Data: []byte(data)})
	}
	if err := log.Save(raftpb.HardState{Term: 1}, entries); err != nil {
		t.Fatal(err)
	}
	for applied, expected := range []uint64{4, 4, 4, 4, 4, 5, 6} {
		if last := lastBatch(log, uint64(applied)); last != expected {
			t.Errorf("with %d applied the last batch is said to be %d, expected %d", applied, last, expected)
		}
	}
}
