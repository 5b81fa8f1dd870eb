package raftnode

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestALeaderThatCannotApplyIsRebuilt(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	leader := c.leader()
	h := c.hosts[leader]
	h.with(func() { h.corruptBatch, h.corruptCommits = "second", 1 })
	if got := <-h.propose("second", time.Minute); got.code != CodeOutcomeUnknown {
		t.Fatalf("the outcome is %+v", got)
	}
	c.put(c.other(leader), "third")
	c.put(leader, "fourth")
	c.same(4, c.names...)
	if !h.logged("a received block is corrupt") || !h.logged("following leader") {
		t.Fatal("the node has not given up the lead, or has not reported the corrupt checkpoint")
	}
}

func TestALeaderWithACorruptCheckpointIsRebuilt(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	c.same(1, c.names...)
	leader := c.leader()
	h := c.hosts[leader]
	h.with(func() { h.hasCorruptBlock = true })
	c.join("node4")
	c.same(1, c.names...)
	c.eventually("the leader is rebuilt", func() bool { return h.logged("replaced by a peer's checkpoint") })
	c.put(leader, "second")
	c.same(2, c.names...)
}

func TestASoleMemberThatCannotApplyServesOnlyCurrentReads(t *testing.T) {
	c := newFakeCluster(t, "node1")
	restart := func(corruptBatch string, readCode int) {
		t.Helper()
		c.crash("node1")
		h := c.hosts["node1"]
		h.corruptBatch = corruptBatch
		c.start("node1")
		c.says("node1", "kvctl repair")
		if read, write := <-h.read(false), <-h.propose("third", time.Minute); read.code != readCode || write.code != CodeCorruption {
			t.Fatalf("a read gets %+v, and a write %+v", read, write)
		}
	}
	c.hosts["node1"].corruptBatch = "second"
	c.start("node1")
	c.put("node1", "first")
	if got := <-c.hosts["node1"].propose("second", time.Minute); got.code != CodeCorruption || !strings.Contains(got.text, "kvctl repair") {
		t.Fatalf("the outcome is %+v", got)
	}
	restart("second", CodeOK)
	restart("first", CodeCorruption) // it was acknowledged
}

func TestASeedFormsTheClusterOnceItsPeersAreEmpty(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	c.same(1, c.names...)
	c.wipe("node2")
	c.wipe("node3")
	seed, config := c.hosts["node3"], c.configs["node3"]
	seed.isSeed, seed.state, config.Bootstrap = true, []string{"recovered"}, "existing"
	c.configs["node3"] = config
	c.start("node3")
	c.says("node3", "node1 still holds the data")
	c.wipe("node1")
	c.start("node1", "node2")
	c.put("node1", "second")
	c.same(2, c.names...)
	if got := c.hosts["node1"].batches(); got[0] != "recovered" {
		t.Fatalf("the cluster has %q", got)
	}
}

func corruptLog(t *testing.T, dataDir, batch string) {
	t.Helper()
	segments, _ := filepath.Glob(dataDir + "/raft/wal/*.wal")
	content, _ := os.ReadFile(segments[0])
	file, err := os.OpenFile(segments[0], os.O_WRONLY, 0)
	if err == nil {
		defer file.Close()
		_, err = file.WriteAt([]byte("?"), int64(bytes.Index(content, []byte(batch))))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestReplayAppliesWhatPrecedesCorruption(t *testing.T) {
	c := newFakeCluster(t, "node1")
	c.start("node1")
	batches := []string{"first", strings.Repeat("large", partBytes), "third", "fourth"}
	for _, batch := range batches {
		c.put("node1", batch)
	}
	c.crash("node1")
	dataDir := c.configs["node1"].DataDir
	replays := func(count int, fault string) {
		t.Helper()
		h := newFakeHost(t, "offline")
		err := Replay(dataDir, h)
		if (err == nil) != (fault == "") || err != nil && (codeOf(err) != CodeCorruption || !strings.Contains(err.Error(), fault)) {
			t.Fatalf("expected %q, found %v", fault, err)
		}
		if got := h.batches(); strings.Join(got, ",") != strings.Join(batches[:count], ",") {
			t.Fatalf("%d batches were applied instead of %d", len(got), count)
		}
	}
	replays(4, "")
	corruptLog(t, dataDir, "fourth")
	replays(3, ".wal")
	os.Remove(dataDir + "/raft/member.json")
	replays(3, "member.json")
}

func TestAFollowerGetsASnapshotWhenTheLeadersLogIsCorrupt(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	c.same(1, c.names...)
	leader := c.leader()
	lagging := c.other(leader)
	c.crash(lagging)
	c.put(leader, "needle")
	for i := 0; i < 20; i++ { // they push it out of the cache
		c.put(leader, fmt.Sprint(i, strings.Repeat("x", 100_000)))
	}
	c.same(22, leader, c.other(leader, lagging))
	corruptLog(t, c.configs[leader].DataDir, "needle")
	c.start(lagging)
	c.same(22, c.names...)
	if c.leader() == leader && !c.hosts[leader].logged("cannot be read back") {
		t.Fatal("the corruption is not reported")
	}
}

func TestAnInterruptedTransferKeepsItsFiles(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	leader, speak := c.joining()
	receiver := c.hosts["node4"]
	snapshots := receiver.node.raft.snapshots
	snapshots.mu.Lock()
	snapshots.receiving.give()
	snapshots.mu.Unlock()
	speak()
	c.same(1, leader, "node4")
	receiver.mu.Lock()
	defer receiver.mu.Unlock()
	if len(receiver.aborts) == 0 || !receiver.aborts[0] {
		t.Fatalf("the aborts kept their files: %v", receiver.aborts)
	}
}
