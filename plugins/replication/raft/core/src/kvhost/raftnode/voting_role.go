package raftnode

// passiveRole is the role of a member that neither leads nor campaigns. A member that has not
// received any configuration yet is a learner, because it cannot know whether it votes.
func (c configuration) passiveRole(id uint64) int {
	for _, voter := range c.conf.Voters {
		if voter == id {
			return roleFollower
		}
	}
	if c.members.Removed[id] {
		return roleFollower
	}
	return roleLearner
}

// updatePassiveRole follows a membership change. Raft has one state for followers and learners,
// so it does not report a promotion.
func (n *Node) updatePassiveRole(r *runningRaft) {
	n.mu.Lock()
	before := n.role
	if before == roleFollower || before == roleLearner {
		n.role = n.conf.passiveRole(n.raftID)
	}
	hasChanged := n.role != before
	n.mu.Unlock()
	if hasChanged {
		n.tellRole(r)
	}
}
