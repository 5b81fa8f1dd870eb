package raftnode

import (
	"sync"
	"time"

	"kvhost/etcd/raft"
)

// The host numbers its reads from 1.
const leaderCommitRead = 0

const leaderCommitInterval = 500 * time.Millisecond

// leaderCommit is the leader's commit index as a follower last heard it. The host needs it to decide
// whether the follower has caught up. A heartbeat commits only what the follower already has, so the
// follower asks with a ReadIndex request, which a leader of any release answers.
type leaderCommit struct {
	mu      sync.Mutex
	index   uint64
	heardAt time.Time
}

func (c *leaderCommit) set(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index, c.heardAt = index, time.Now()
}

// within returns 0 unless the last answer is younger than age.
func (c *leaderCommit) within(age time.Duration) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.heardAt) >= age {
		return 0
	}
	return c.index
}

// askLeaderCommit runs on the loop at every tick.
func (n *Node) askLeaderCommit(r *runningRaft) {
	lead := r.node.BasicStatus().Lead
	if lead != raft.None && lead != n.raftID && n.leaderCommit.within(leaderCommitInterval) == 0 {
		r.node.ReadIndex(n.moves.question(leaderCommitRead))
	}
}
