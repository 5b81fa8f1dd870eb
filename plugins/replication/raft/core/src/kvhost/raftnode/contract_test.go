package raftnode

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"kvhost/raftlog"

	"kvhost/etcd/raftpb"
)

func (c *fakeCluster) command(on, name, node string) error {
	arguments := fmt.Sprintf(`{"id":%q,"address":%q}`, node, c.configs[node].Listen)
	_, err := c.hosts[on].node.Command(name, []byte(arguments), 10*time.Second)
	return err
}

func (c *fakeCluster) startJoiner(name string, a *authority) {
	config := c.config(name, testAddress())
	config.Bootstrap = "existing"
	c.configs[name] = config
	if c.hosts[name] == nil {
		c.hosts[name] = newFakeHost(c.t, name)
	}
	if a != nil {
		a.give(c, name, name)
	}
	c.start(name)
}

func TestAMembershipChangeIsDurableWhenItIsAnswered(t *testing.T) {
	c := newFakeCluster(t, "node1", "node2")
	c.start(c.names...)
	c.put("node1", "first")
	leader := c.leader()
	if err := c.command(leader, "remove", c.other(leader)); err != nil {
		t.Fatal(err)
	}
	node := c.hosts[leader].node
	onDisk, _, err := raftlog.Inspect(node.config.dir(), raftlog.Options{Logger: node.zap})
	hard, _, _ := onDisk.InitialState()
	if last, _ := onDisk.LastIndex(); err != nil || hard.Commit != last {
		t.Fatalf("on disk, the log ends at %d and the commit index is %d (%v)", last, hard.Commit, err)
	}
}

func TestTheCommitIndexPrecedesAMembershipChange(t *testing.T) {
	entries := []raftpb.Entry{{Index: 5, Type: raftpb.EntryConfChange}, {Index: 6}, {Index: 7, Type: raftpb.EntryConfChange}}
	pieces := savePieces(raftpb.HardState{Term: 1, Commit: 4}, raftpb.HardState{Term: 1, Commit: 7}, entries)
	if len(pieces) != 2 || len(pieces[0].entries) != 2 || pieces[0].hard.Commit != 6 || pieces[1].hard.Commit != 7 {
		t.Fatalf("the pieces are %+v", pieces)
	}
}

func TestEachReadAttemptHasItsOwnContext(t *testing.T) {
	m := newMoves(&Node{})
	if bytes.Equal(m.question(1), m.question(1)) {
		t.Fatal("a retry repeats its context")
	}
}

func TestAConflictSendsTheLeaderToTheCommitIndex(t *testing.T) {
	for index, expected := range map[uint64]uint64{900: 10, 1000: 10, 1001: 1000} {
		m := raftpb.Message{Type: raftpb.MsgAppResp, Reject: true, Index: index, RejectHint: 1000}
		if shortenProbing(&m, 10); m.RejectHint != expected {
			t.Errorf("a probe at %d gets the hint %d", index, m.RejectHint)
		}
	}
}

func followsAnUnknownLeader(t *testing.T, c *fakeCluster, a *authority) {
	c.put("node1", "first")
	c.same(1, c.names...)
	c.crash("node3")
	c.startJoiner("node4", a)
	c.eventually("node4 is added", func() bool {
		err := c.command("node1", "add", "node4")
		return err == nil || strings.Contains(err.Error(), "already a member")
	})
	c.eventually("node4 leads", func() bool { return c.command("node1", "transfer-leader", "node4") == nil })
	leader := c.hosts["node4"]
	if first, _ := leader.node.raft.log.FirstIndex(); first < 5 {
		t.Fatalf("the new leader's log begins at %d", first)
	}
	c.start("node3")
	c.put("node3", "second")
	c.same(2, "node3", "node4")
}

// A new member's log begins with a snapshot, so it must send one to a member that is further behind.
func TestALeaderThatJoinedMeanwhileIsFollowed(t *testing.T) {
	t.Run("plain", func(t *testing.T) { followsAnUnknownLeader(t, threeNodes(t), nil) })
	t.Run("tls", func(t *testing.T) {
		c, a := threeNodesUnderTLS(t)
		followsAnUnknownLeader(t, c, a)
	})
}

func TestAnInstallKeepsTheEntriesAboveItsSnapshot(t *testing.T) {
	c := threeNodes(t)
	for i := 0; i < 5; i++ {
		c.put("node1", fmt.Sprint("batch ", i))
	}
	c.same(5, c.names...)
	node := c.hosts[c.other(c.leader())].node
	last, _ := node.raft.log.LastIndex()
	node.onLoop(node.life, func(r *runningRaft) {
		status := r.node.BasicStatus()
		term, _ := r.log.Term(last - 2)
		r.installed = &raftpb.Message{Type: raftpb.MsgSnap, From: status.Lead, Term: status.Term, Snapshot: raftpb.Snapshot{
			Metadata: raftpb.SnapshotMetadata{Index: last - 2, Term: term, ConfState: r.history.newest().conf}}}
	})
	node.onLoop(node.life, func(*runningRaft) {})
	if now, _ := node.raft.log.LastIndex(); now < last {
		t.Fatalf("the log ended at %d and now ends at %d", last, now)
	}
}

func TestMembersExchangeReportsAndAnOldOneGetsNothing(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	c.same(1, c.names...)
	leader := c.leader()
	old, h := c.other(leader), c.hosts[leader]
	h.with(func() {
		if len(h.members) != 2 || h.reports[old] != "of "+old {
			t.Errorf("the members are %v, and the reports %v", h.members, h.reports)
		}
	})
	c.crash(old)
	c.hosts[old].report = ""
	c.start(old)
	c.put(leader, "second")
	c.eventually("the reason is logged", func() bool { return h.logged(old + " is too old") })
	c.put(leader, "third")
	if got := c.hosts[old].batches(); len(got) > 1 {
		t.Fatalf("the old member has %q", got)
	}
	c.hosts["node4"] = newFakeHost(t, "node4")
	c.hosts["node4"].report = ""
	c.startJoiner("node4", nil)
	if err := c.command(leader, "add", "node4"); err == nil || !strings.Contains(err.Error(), "node4 is too old") {
		t.Fatalf("adding an old node: %v", err)
	}
	c.hosts[old].with(func() { c.hosts[old].report = "upgraded" })
	c.same(3, c.names...)
}

func TestASlowFollowerGetsABoundedWindow(t *testing.T) {
	windows, data, now := sendWindows{}, make([]byte, 1<<20), time.Now()
	sends := func(index uint64) bool {
		m := raftpb.Message{To: 2, Entries: []raftpb.Entry{{Index: index, Data: data}}}
		windows.limit(&m, now)
		return len(m.Entries) > 0
	}
	for index := uint64(1); index <= 100; index++ {
		if sends(index) != (index <= maxAppendBytes>>20) {
			t.Fatalf("entry %d is treated wrongly", index)
		}
	}
	windows.answered(raftpb.Message{From: 2, Index: 1})
	if !sends(25) || sends(26) {
		t.Fatal("one answer must admit one message")
	}
	if now = now.Add(2 * windowPatience); !sends(2) {
		t.Fatal("lost messages block the window")
	}
}

func TestAnEntryOfAnUnknownFormatIsNotSkipped(t *testing.T) {
	if err := checkFormats([]raftpb.Entry{{}, {Data: []byte{2}}}); err == nil || codeOf(err) != CodeFormatUnsupported {
		t.Fatalf("the result is %v", err)
	}
}

func TestAFullDiskIsReportedAsSuch(t *testing.T) {
	c := newFakeCluster(t, "node1")
	c.start("node1")
	c.put("node1", "first")
	h := c.hosts["node1"]
	h.node.isWaiting(&h.node.logFull, "the disk is full")
	if read, write := <-h.read(false), <-h.propose("second", time.Minute); read.code != CodeNoSpace || write.code != CodeNoSpace {
		t.Fatalf("a read gets %+v, and a write %+v", read, write)
	}
}
