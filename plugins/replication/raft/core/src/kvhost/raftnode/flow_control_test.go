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
