package raftnode

// completeMembers keeps the membership up to date with the hellos: where clients reach the members, which
// can change at any restart, and where peers reach this node, which a base does not say. Joining nodes get
// both from the membership.
func (n *Node) completeMembers(r *runningRaft) {
	own, hasBase := n.peerAddress(), n.identity.baseIncarnation() != 0
	learned := map[uint64]Member{}
	n.mu.Lock()
	for id, known := range n.conf.members.Members {
		member := known
		if id == n.raftID {
			member.Advertise = n.config.Advertise
			if hasBase && isReachable(own) {
				member.Address = own
			}
		}
		if view := n.hellos[n.addressOf(member)]; view != nil && view.hello != nil && view.hello.RaftID == member.RaftID {
			member.Advertise = view.hello.Advertise
		}
		if member != known {
			learned[id] = member
		}
	}
	if len(learned) > 0 {
		for i := range r.history.all {
			r.history.all[i].members = r.history.all[i].members.updated(learned)
		}
		n.conf = r.history.newest()
	}
	_, concernsLeader := learned[n.lead]
	n.mu.Unlock()
	if concernsLeader {
		n.tellRole(r)
	}
}

// updated returns a copy with newer descriptions of some members.
func (m membership) updated(newer map[uint64]Member) membership {
	next := membership{Members: map[uint64]Member{}, Removed: m.Removed}
	for id, member := range m.Members {
		if update, isUpdated := newer[id]; isUpdated {
			member = update
		}
		next.Members[id] = member
	}
	return next
}
