package raftnode

import (
	"testing"

	"kvhost/etcd/raftpb"
)

func TestQueuedHeartbeatRepliesCauseOneProbe(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	c.same(1, "node1", "node2", "node3")
	leader := c.leader()
	n, follower := c.hosts[leader].node, c.hosts[c.other(leader)].node
	follower.Stop()
	c.put(leader, "second")

	r, probes := n.raft, make(chan int)
	r.callc <- func() {
		r.node.ReportUnreachable(follower.raftID)
		for i := 0; i < 100; i++ {
			r.recvc <- raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: follower.raftID, To: n.raftID,
				Term: r.node.BasicStatus().Term}
		}
		n.drainQueues(r)
		ready, count := r.node.Ready(), 0
		for _, m := range ready.Messages {
			if m.To == follower.raftID && len(m.Entries) > 0 {
				count++
			}
		}
		n.handleReady(r, ready)
		probes <- count
	}
	if count := <-probes; count != 1 {
		t.Fatalf("the leader read and sent the same entries %d times", count)
	}
}

func TestAHeartbeatReplyWithoutAContextDisplacesNoRead(t *testing.T) {
	r := &runningRaft{heartbeatReplies: map[uint64]raftpb.Message{}}
	for _, step := range []struct {
		term          uint64
		context, kept string
	}{{1, "first", "first"}, {1, "", "first"}, {1, "second", "second"}, {2, "", ""}} {
		new(Node).receive(r, raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 2, Term: step.term,
			Context: []byte(step.context)})
		if kept := string(r.heartbeatReplies[2].Context); kept != step.kept {
			t.Fatalf("after %+v the context is %q", step, kept)
		}
	}
}
