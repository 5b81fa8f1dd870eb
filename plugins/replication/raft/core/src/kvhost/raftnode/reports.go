package raftnode

import (
	"encoding/base64"
	"net/http"

	"kvhost/etcd/raftpb"
)

// The hosts of the members compare their clocks, feature levels and disks through reports. A report
// travels with every hello, in both directions, and with every vote and every request for one. A new
// leader therefore has those of its electors, and a member that was restarted on a rolled-back disk
// neither gives nor gets a vote. A member gets entries only after the host has accepted a report that it
// sent since its link came up. While the host rejects a member's reports, only hellos pass between them.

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

// takeReport passes on the report in a hello, and fails if the host rejects its sender.
func (n *Node) takeReport(from *hello, isAnswer bool) error {
	return n.takeReportOf(hash64(from.ClusterID, from.NodeID, from.Birth), from.NodeID, from.Report, isAnswer)
}

// A node that rejects a hello still sends its id and its report, so that its leader can replace it.
const (
	refuserHeader = "X-Kvhost-Node"
	reportHeader  = "X-Kvhost-Report"
)

func (n *Node) attachToRefusal(w http.ResponseWriter) {
	w.Header().Set(refuserHeader, n.config.NodeID)
	w.Header().Set(reportHeader, base64.StdEncoding.EncodeToString(n.host.Report()))
}

func (n *Node) takeFromRefusal(node, address string, header http.Header) {
	report, err := base64.StdEncoding.DecodeString(header.Get(reportHeader))
	if err == nil && len(report) != 0 && header.Get(refuserHeader) == node {
		_ = n.host.PeerReport(node, report, n.isMemberAt(node, address)) // The link is refused already.
	}
}

// isMemberAt is false for an address that only this node's file or a guest has.
func (n *Node) isMemberAt(node, address string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, member := range n.conf.members.Members {
		if member.ID == node && n.addressOf(member) == address {
			return true
		}
	}
	return false
}

func (n *Node) takeReportOf(id uint64, node string, report []byte, isAnswer bool) error {
	err := n.host.PeerReport(node, report, isAnswer)
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, known := n.member(id); known {
		n.confirmed[id], n.rejected[id] = err == nil, err != nil
	}
	return err
}

// admits takes the report in a vote or a request for one, and returns whether raft may see the message.
func (n *Node) admits(m *raftpb.Message) bool {
	n.mu.Lock()
	member, known := n.member(m.From)
	isRejected := n.rejected[m.From]
	n.mu.Unlock()
	switch {
	case known && m.Type == raftpb.MsgVoteResp:
		return n.takeReportOf(m.From, member.ID, m.Context, false) == nil
	case known && m.Type == raftpb.MsgVote && len(m.Entries) == 1: // Releases before 0.5.0 send none.
		return n.takeReportOf(m.From, member.ID, m.Entries[0].Data, false) == nil
	}
	return !isRejected
}

// attachReport uses fields that raft ignores in these messages.
func (n *Node) attachReport(m *raftpb.Message) {
	if m.Type == raftpb.MsgVote {
		m.Entries = []raftpb.Entry{{Data: n.host.Report()}}
	} else {
		m.Context = n.host.Report()
	}
}

// send leaves out the messages to rejected members.
func (n *Node) send(r *runningRaft, messages []raftpb.Message) {
	n.dropRejected(messages)
	r.links.send(messages)
}

func (n *Node) dropRejected(messages []raftpb.Message) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i := range messages {
		if n.rejected[messages[i].To] {
			messages[i].To = 0
		}
	}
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
	isConfirmed, isRejected := n.confirmed[id], n.rejected[id]
	n.mu.Unlock()
	if !isConfirmed && !isRejected {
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
