package raftnode

import (
	"encoding/json"
	"fmt"
	"sync/atomic"
	"time"

	"kvhost/etcd/raft"
	"kvhost/etcd/raftpb"

	"kvhost/raftlog"
)

type peerStatus struct {
	ID         string   `json:"id"`
	RaftID     string   `json:"raft_id"`
	Address    string   `json:"address"`
	Advertise  string   `json:"advertise,omitempty"`
	Role       string   `json:"role"`
	Connected  *bool    `json:"connected,omitempty"` // of the others
	RoundTrip  *float64 `json:"rtt_seconds,omitempty"`
	MatchIndex *uint64  `json:"match_index,omitempty"` // known to the leader
	Lag        *uint64  `json:"lag,omitempty"`
	Progress   string   `json:"progress,omitempty"`
	Problem    string   `json:"problem,omitempty"`
	IsThisNode bool     `json:"self,omitempty"`

	StaysLearner bool `json:"stays_learner,omitempty"`
}

type nodeStatus struct {
	Strategy          string       `json:"strategy"`
	ClusterID         string       `json:"cluster_id"`
	Node              string       `json:"node"`
	RaftID            string       `json:"raft_id"`
	Formation         string       `json:"formation"`
	Role              string       `json:"role"`
	Leader            string       `json:"leader"`
	LeaderAdvertise   string       `json:"leader_advertise"`
	Term              uint64       `json:"term"`
	FirstIndex        uint64       `json:"first_index"`
	LastIndex         uint64       `json:"last_index"`
	LastTerm          uint64       `json:"last_term"`        // of the entry at last_index
	LastBatchIndex    uint64       `json:"last_batch_index"` // no client's batch lies beyond it
	CommitIndex       uint64       `json:"commit_index"`
	LeaderCommitIndex uint64       `json:"leader_commit_index"` // 0: not known
	AppliedIndex      uint64       `json:"applied_index"`
	DurableIndex      uint64       `json:"durable_index"`
	ErasedThrough     uint64       `json:"erased_through,omitempty"`
	PendingProposals  int          `json:"pending_proposals"`
	LeaderChanges     uint64       `json:"leader_changes"`
	SnapshotsSent     uint64       `json:"snapshots_sent"`
	SnapshotsReceived uint64       `json:"snapshots_received"`
	Obstacle          string       `json:"obstacle,omitempty"`   // why writes are not carried out now
	Corruption        string       `json:"corruption,omitempty"` // of this replica's tables
	LacksQuorum       bool         `json:"lacks_quorum"`
	Peers             []peerStatus `json:"peers"`
	Rivals            []rival      `json:"rivals,omitempty"`

	LogSyncs syncHistogram `json:"log_syncs"`
}

func roleName(role int) string {
	return map[int]string{roleLeader: "leader", roleFollower: "follower", roleCandidate: "candidate", roleLearner: "learner"}[role]
}

// lastBatch looks past what leaders order for themselves at the end of the log. What only the disk holds is
// taken for batches: whoever asks for the status must not wait for it.
func lastBatch(log *raftlog.Log, applied uint64) uint64 {
	entries, isWhole := log.Newest(applied)
	if !isWhole {
		last, _ := log.LastIndex()
		return last
	}
	for i := len(entries) - 1; i >= 0; i-- {
		if entries[i].Type == raftpb.EntryNormal && len(entries[i].Data) != 0 {
			return entries[i].Index
		}
	}
	return applied
}

// Status is one JSON object.
func (n *Node) Status() []byte { return n.status(200 * time.Millisecond) }

// View is a Status that never waits for the loop. The members' progress is that of the last tick.
func (n *Node) View() []byte { return n.status(0) }

// noteProgress keeps the members' progress for View. The loop calls it.
func (n *Node) noteProgress(r *runningRaft) {
	progress := r.node.Status().Progress
	n.mu.Lock()
	defer n.mu.Unlock()
	n.progress = progress
}

func (n *Node) status(patience time.Duration) []byte {
	s := nodeStatus{Strategy: "raft", ClusterID: n.config.ClusterID, Node: n.config.NodeID, RaftID: raftIDText(n.raftID),
		PendingProposals: n.moves.count(), Peers: []peerStatus{}, LogSyncs: n.syncTimes.read()}
	n.mu.Lock()
	isRefused, formed := n.refusal != nil, n.formed
	_, s.Obstacle = n.unfitLocked()
	s.Corruption, s.Rivals = n.fault.cause, n.recentRivals()
	n.mu.Unlock()
	switch {
	case isRefused:
		s.Role = "refused"
	case !formed:
		s.Role = "starting"
	default:
		n.fillStatus(&s, patience)
	}
	text, err := json.Marshal(s)
	if err != nil {
		return []byte("{}")
	}
	return text
}

// askLoop asks for the commit index and, of a leader, for its members' progress. The loop may be waiting
// for the disk: whoever asks is not to wait as long, and is told the last commit that was handed on.
func (n *Node) askLoop(r *runningRaft, patience time.Duration) (uint64, map[uint64]raft.Progress) {
	type answer struct {
		commit   uint64
		progress map[uint64]raft.Progress
	}
	answers := make(chan answer, 1)
	ask := func() {
		a := answer{r.node.BasicStatus().Commit, map[uint64]raft.Progress{}}
		if r.node.BasicStatus().RaftState == raft.StateLeader {
			r.node.WithProgress(func(id uint64, _ raft.ProgressType, pr raft.Progress) { a.progress[id] = pr })
		}
		answers <- a
	}
	late := time.NewTimer(patience)
	defer late.Stop()
	select {
	case r.callc <- ask:
	case <-late.C:
		return atomic.LoadUint64(&r.applier.commit), nil
	}
	select {
	case a := <-answers:
		return a.commit, a.progress
	case <-late.C:
	case <-n.stopc:
	}
	return atomic.LoadUint64(&r.applier.commit), nil
}

func (n *Node) fillStatus(s *nodeStatus, patience time.Duration) {
	n.mu.Lock()
	r, progress, lead := n.raft, n.progress, n.lead
	n.mu.Unlock()
	commit := atomic.LoadUint64(&r.applier.commit)
	if patience > 0 {
		commit, progress = n.askLoop(r, patience)
	}
	s.CommitIndex = commit
	s.AppliedIndex = r.applier.appliedIndex()
	s.LastBatchIndex = lastBatch(r.log, s.AppliedIndex)
	durable, own := n.host.Durable(), n.peerAddress()
	// The link fails a second before the next hello would. A client that is sent to a dead leader may never ask again.
	isLeadLinked := r.links.isUp(lead)
	n.mu.Lock()
	defer n.mu.Unlock()
	s.Formation = n.identity.Formation
	saved, _, _ := r.log.InitialState()
	s.Role, s.Term = roleName(n.role), n.term
	if s.Term == 0 { // Raft reports a term only when it changes.
		s.Term = saved.Term
	}
	s.FirstIndex, _ = r.log.FirstIndex()
	s.LastIndex, _ = r.log.LastIndex()
	s.LastTerm, _ = r.log.Term(s.LastIndex)
	s.DurableIndex = durable.Index
	s.ErasedThrough = r.log.ErasedThrough()
	s.LeaderChanges, s.SnapshotsSent, s.SnapshotsReceived = n.leaderMoves, n.sent, n.received
	learners := map[uint64]bool{}
	for _, id := range n.conf.conf.Learners {
		learners[id] = true
	}
	for _, member := range n.conf.members.list() {
		id, _ := raftIDFromText(member.RaftID)
		p := peerStatus{ID: member.ID, RaftID: member.RaftID, Address: n.addressOf(member), Advertise: member.Advertise, Role: "voter",
			IsThisNode: id == n.raftID, StaysLearner: member.StaysLearner}
		if learners[id] {
			p.Role = "learner"
		}
		if id == n.lead {
			p.Role, s.Leader, s.LeaderAdvertise = "leader", member.ID, member.Advertise
		}
		if p.IsThisNode {
			p.Address = own
		} else {
			connected := false
			p.Connected = &connected
			if view := n.hellos[p.Address]; view != nil {
				connected, p.Problem = view.hello != nil && (id != lead || isLeadLinked), view.problem
				if connected && view.hello.RaftID != member.RaftID {
					connected, p.Problem = false, "the node at "+p.Address+" does not have the data directory of member "+member.ID
				}
				if connected {
					seconds := view.rtt.Seconds()
					p.RoundTrip = &seconds
				}
			}
		}
		if pr, known := progress[id]; known && !p.IsThisNode {
			match, lag := pr.Match, s.LastIndex-pr.Match
			p.MatchIndex, p.Lag, p.Progress = &match, &lag, fmt.Sprint(pr.State)
			if p.Problem == "" {
				p.Problem = n.missingKeys.ofPeer(id, match)
			}
		}
		s.Peers = append(s.Peers, p)
	}
	s.LeaderCommitIndex = n.leaderCommit.within(leaderCommitInterval + n.config.ElectionTimeout)
	if n.role == roleLeader {
		s.LeaderCommitIndex = r.wholeCommit.Load()
	}
	s.LacksQuorum = n.lead == 0
	if s.Obstacle == "" {
		s.Obstacle = n.missingKeys.ofInstall(s.AppliedIndex, n.fault.isCorrupt())
	}
	if s.Obstacle == "" {
		s.Obstacle = n.obstacle()
	}
}
