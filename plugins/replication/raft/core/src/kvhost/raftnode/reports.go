package raftnode

import "kvhost/etcd/raftpb"

// The hosts of the members compare their clocks, feature levels and limits through reports. A report
// travels with every hello, in both directions, and with every vote, so that a new leader has those
// of its electors. A member gets entries only after the host has accepted a report that it sent since
// its link came up: it may have been restarted with an older release.

// shareMembers gives the host the other members, or the configured peers while there is no membership.
func (n *Node) shareMembers() {
	var others []string
	n.mu.Lock()
	members := n.conf.members
	n.mu.Unlock()
	for _, member := range members.list() {
		if member.ID != n.config.NodeID {
			others = append(others, member.ID)
		}
	}
	if len(members.Members) == 0 {
		for _, peer := range n.config.Peers {
			others = append(others, peer.ID)
		}
	}
	n.host.SetMembers(others)
	n.inbox.setPeers(len(others))
}

// takeReport passes on the report in a hello, and fails if its sender is too old for this cluster.
func (n *Node) takeReport(from *hello) error {
	return n.takeReportOf(hash64(from.ClusterID, from.NodeID, from.Birth), from.NodeID, from.Report)
}

func (n *Node) takeReportOf(id uint64, node string, report []byte) error {
	err := n.host.PeerReport(node, report)
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, known := n.member(id); known {
		n.confirmed[id], n.tooOld[id] = err == nil, err != nil
	}
	return err
}

// admitsElection takes the report in a vote. It returns false for a member that is too old to take part.
func (n *Node) admitsElection(m raftpb.Message) bool {
	n.mu.Lock()
	member, known := n.member(m.From)
	isTooOld := n.tooOld[m.From]
	n.mu.Unlock()
	if known && m.Type == raftpb.MsgVoteResp {
		return n.takeReportOf(m.From, member.ID, m.Context) == nil
	}
	return !isTooOld
}

// doubt withholds entries from a member until its next report.
func (n *Node) doubt(id uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.confirmed, id)
}

// mayReceiveEntries does not block. It asks for the member's report if that is missing.
func (n *Node) mayReceiveEntries(id uint64) bool {
	n.mu.Lock()
	isConfirmed, isTooOld := n.confirmed[id], n.tooOld[id]
	n.mu.Unlock()
	if !isConfirmed && !isTooOld {
		n.lookAtMember(id)
	}
	return isConfirmed
}

// confirm is mayReceiveEntries for a caller that can wait for the report.
func (n *Node) confirm(id uint64) bool {
	n.mu.Lock()
	member, known := n.member(id)
	isConfirmed := n.confirmed[id]
	n.mu.Unlock()
	if known && !isConfirmed {
		n.lookAt(n.addressOf(member), member.ID)
	}
	return n.mayReceiveEntries(id)
}

func (n *Node) lookAtMember(id uint64) {
	n.mu.Lock()
	member, known := n.member(id)
	n.mu.Unlock()
	if known {
		n.lookSoon(n.addressOf(member), member.ID)
	}
}
