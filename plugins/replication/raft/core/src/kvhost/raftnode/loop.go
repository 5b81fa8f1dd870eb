package raftnode

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"time"

	"kvhost/etcd/raft"
	"kvhost/etcd/rafthttp"
	"kvhost/etcd/raftpb"
)

// loop owns the raft state machine: it takes ticks, messages, proposals and reads, and does what raft
// asks for. The only disk that it waits for is the log's.
func (n *Node) loop(r *runningRaft) {
	ticker := time.NewTicker(n.config.HeartbeatInterval)
	defer ticker.Stop()
	for {
		select {
		case <-n.stopc:
			return
		case <-ticker.C:
			if !n.waitForRoom(r) {
				return
			}
			n.tick(r)
		case m := <-r.recvc:
			n.receive(r, m)
		case call := <-r.callc:
			call()
		case <-n.wakec:
			n.moves.take(r)
		case <-r.notices.timer.C:
			n.send(r, r.notices.release())
		case <-r.errorc:
			n.refuse(removedText)
		}
		n.drainQueues(r)
		n.showInstalled(r)
		n.moves.send(r)
		for r.node.HasReady() {
			if !n.waitForRoom(r) || !n.handleReady(r, r.node.Ready()) {
				return
			}
		}
	}
}

// drainQueues takes what else has come, so that one write to the log serves many.
func (n *Node) drainQueues(r *runningRaft) {
	defer n.stepHeartbeatReplies(r)
	for i := 0; i < maxMessagesARound; i++ {
		select {
		case m := <-r.recvc:
			n.receive(r, m)
		case call := <-r.callc:
			call()
		case <-n.wakec:
			n.moves.take(r)
		default:
			return
		}
	}
}

func (n *Node) tick(r *runningRaft) {
	n.mu.Lock()
	isRemoved := n.isRemoved
	n.mu.Unlock()
	if !isRemoved && !r.hasLostEntries { // raft lets a removed leader go on leading
		r.node.Tick()
	}
	n.campaignForBase(r)
	n.completeMembers(r)
	n.noteProgress(r)
	n.moves.tick(r)
	n.askLeaderCommit(r)
	n.mark(r)
	n.erase(r)
	n.promoteLearners(r)
	r.snapshots.tick()
	r.log.Uncache(servedIndex(r))
}

// servedIndex is the newest entry that all have who get entries from this node.
func servedIndex(r *runningRaft) uint64 {
	served := r.applier.appliedIndex()
	if r.node.BasicStatus().RaftState == raft.StateLeader {
		r.node.WithProgress(func(_ uint64, _ raft.ProgressType, progress raft.Progress) {
			if progress.Match < served {
				served = progress.Match
			}
		})
	}
	return served
}

// receive takes a message from the queue of the loop.
func (n *Node) receive(r *runningRaft, m raftpb.Message) {
	n.inbox.release(&m)
	if r.hasLostEntries || !n.admits(&m) {
		return
	}
	switch m.Type {
	case raftpb.MsgAppResp:
		r.windows.answered(m)
	case raftpb.MsgHeartbeatResp:
		// The heartbeats during a long save have no context, so their replies confirm no read.
		if len(m.Context) != 0 || m.Term > r.heartbeatReplies[m.From].Term {
			r.heartbeatReplies[m.From] = m
		}
		return
	case raftpb.MsgHeartbeat:
		// A heartbeat commits only what this node has acknowledged. Raft would panic.
		if last, _ := r.log.LastIndex(); m.Commit > last && m.Term >= r.node.BasicStatus().Term {
			cause := fmt.Sprintf("the raft log in %s ends at entry %d, but this node had already acknowledged entry %d",
				n.config.dir(), last, m.Commit)
			if r.hasLostEntries = n.host.LogLost(cause); !r.hasLostEntries {
				n.host.FatalData(cause + ". " + corruptLogAdvice)
			}
			return
		}
	}
	n.step(r, m)
}

// step hands a message of a peer to raft.
func (n *Node) step(r *runningRaft, m raftpb.Message) {
	if m.Type == raftpb.MsgProp {
		n.moves.forwarded(r, m)
		return
	}
	// raft answers messages of members alone; an error here says that the sender is none.
	if err := r.node.Step(m); err != nil {
		n.host.Log(LogDebug, fmt.Sprintf("ignoring message %v from member %016x: %v", m.Type, m.From, err))
	}
}

// handleReady does what raft asks for; false: the node stops.
func (n *Node) handleReady(r *runningRaft, rd raft.Ready) bool {
	if rd.SoftState != nil {
		n.roleMoved(r, rd.SoftState)
	}
	for _, state := range rd.ReadStates {
		state.Index = r.readIndex(state.Index)
		n.moves.readable(state)
	}
	saved, _, _ := r.log.InitialState()
	last, _ := r.log.LastIndex()
	changesMembers := false
	for i := range rd.CommittedEntries {
		changesMembers = changesMembers || rd.CommittedEntries[i].Type != raftpb.EntryNormal
	}
	sendsFirst := !changesMembers && maySendFirst(n.role, saved, last, rd.HardState)
	expectsMore := r.notices.expectsMore(len(rd.CommittedEntries), time.Now())
	rd.Messages = r.notices.sift(rd.Messages, func(to uint64) bool {
		return expectsMore && mayHearLate(r.node, to, rd.CommittedEntries)
	})
	if sendsFirst {
		n.sendMessages(r, rd.Messages)
		if len(rd.Entries) > 0 {
			// The scheduler has one processor: without this the writers to the peers would get it some tenths of
			// a millisecond after the sync has begun.
			runtime.Gosched()
		}
	}
	if !raft.IsEmptySnap(rd.Snapshot) {
		n.takeSnapshot(r, rd)
	}
	if !n.save(r, rd) {
		return false
	}
	// After a restart the commit index decides which membership is in force, and the members that
	// could commit the change again may be gone by then.
	if changesMembers {
		if err := r.log.Sync(); err != nil {
			n.host.Fatal(err.Error())
		}
	}
	for i := range rd.Entries {
		if h, ok := readHeader(rd.Entries[i].Data); ok && rd.Entries[i].Type == raftpb.EntryNormal && h.nowMs > r.maxStamp {
			r.maxStamp = h.nowMs
		}
	}
	if !sendsFirst {
		n.sendMessages(r, rd.Messages)
		if len(rd.Entries) > 0 && len(rd.CommittedEntries) > 0 {
			runtime.Gosched() // the leader waits for the answer; the applier, woken later, would run before its writer
		}
	}
	for i := range rd.CommittedEntries {
		if e := &rd.CommittedEntries[i]; e.Type != raftpb.EntryNormal {
			n.applyChange(r, e)
		}
	}
	if count := len(rd.CommittedEntries); count > 0 {
		r.setCommit(&rd.CommittedEntries[count-1])
		r.applier.committed(r.commit)
	}
	if !raft.IsEmptyHardState(rd.HardState) {
		n.mu.Lock()
		n.term = rd.HardState.Term
		n.mu.Unlock()
	}
	r.node.Advance(rd)
	return true
}

// maySendFirst tells whether messages may leave before the disk has what comes with them. A leader's may:
// a majority of others must have the entries before they count. But the only voter of a cluster leads as
// soon as it likes, and commits what it has just appended: nobody must hear of such a term or commit, which
// a crash could take back, and other entries would take their place.
func maySendFirst(role int, saved raftpb.HardState, last uint64, next raftpb.HardState) bool {
	return role == roleLeader && (raft.IsEmptyHardState(next) || next.Term == saved.Term && next.Commit <= last)
}

func (n *Node) sendMessages(r *runningRaft, messages []raftpb.Message) {
	for i := range messages {
		switch m := &messages[i]; m.Type {
		case raftpb.MsgSnap:
			r.snapshots.send(*m)
			m.To = 0
		case raftpb.MsgApp:
			if len(m.Entries) > 0 && !n.mayReceiveEntries(m.To) {
				m.To = 0
			} else {
				r.windows.limit(m, time.Now())
			}
		case raftpb.MsgAppResp:
			shortenProbing(m, r.node.BasicStatus().Commit)
		case raftpb.MsgReadIndexResp:
			m.Index = r.readIndex(m.Index)
		case raftpb.MsgVote, raftpb.MsgVoteResp:
			n.attachReport(m)
		}
	}
	n.send(r, messages)
}

// shortenProbing changes a rejection that is due to a conflicting entry. Raft's leader would step back
// one entry for each round trip; the commit index is a place where the logs are known to agree.
func shortenProbing(m *raftpb.Message, commit uint64) {
	if m.Reject && m.Index <= m.RejectHint {
		m.RejectHint = commit
	}
}

func (n *Node) roleMoved(r *runningRaft, soft *raft.SoftState) {
	role := r.history.newest().passiveRole(n.raftID)
	switch soft.RaftState {
	case raft.StateLeader:
		role = roleLeader
	case raft.StateCandidate, raft.StatePreCandidate:
		role = roleCandidate
	}
	n.mu.Lock()
	if soft.Lead != 0 && soft.Lead != n.lead {
		n.leaderMoves++
	}
	moved := soft.Lead != n.lead || role != n.role
	n.lead, n.role = soft.Lead, role
	n.mu.Unlock()
	if role != roleLeader {
		r.promotion = 0 // the next leader's business
		r.windows = sendWindows{}
	}
	if moved {
		n.tellRole(r)
		n.moves.leaderMoved()
	}
}

// tellRole tells the host who leads and where clients reach it.
func (n *Node) tellRole(r *runningRaft) {
	n.mu.Lock()
	lead, role := n.lead, n.role
	member, known := n.member(lead)
	advertise := member.Advertise
	if known {
		if view := n.hellos[n.addressOf(member)]; view != nil && view.hello != nil && view.hello.Advertise != "" {
			advertise = view.hello.Advertise
		}
	}
	n.mu.Unlock()
	if lead == n.raftID {
		advertise = n.config.Advertise
	}
	switch {
	case role == roleLeader:
		n.host.Log(LogInfo, fmt.Sprintf("became the leader in term %d", r.node.BasicStatus().Term))
	case known:
		n.host.Log(LogInfo, fmt.Sprintf("following leader %s in term %d", member.ID, r.node.BasicStatus().Term))
	}
	n.host.RoleChanged(role, member.ID, advertise)
}

// mark lets the log begin later, where the state machine holds the past durably.
func (n *Node) mark(r *runningRaft) {
	if r.log.BytesSinceMark() >= n.config.LogRetention/8 {
		n.markDurable(r)
	}
}

func (n *Node) markDurable(r *runningRaft) {
	durable := n.host.Durable()
	if durable.Incarnation != n.identity.incarnation() {
		return
	}
	index := durable.Index
	if index > r.commit { // the configuration as of there is not known yet
		index = r.commit
	}
	snapshot, _ := r.log.Snapshot()
	if index <= snapshot.Metadata.Index {
		return
	}
	if !n.hasRoom(leastRoomToRetain) {
		r.log.WaiveRetention(servedIndex(r))
	}
	at := r.history.at(index)
	if err := r.log.Mark(index, at.conf, at.members.encode(), r.snapshots.keepFrom(index)); err != nil {
		n.host.Fatal(fmt.Sprintf("cannot truncate the raft log: %v", err))
	}
	r.history.cut(index)
}

// takeSnapshot replaces the log by a snapshot whose state is installed already.
func (n *Node) takeSnapshot(r *runningRaft, rd raft.Ready) {
	meta := rd.Snapshot.Metadata
	members, err := decodeMembership(rd.Snapshot.Data)
	if err != nil {
		n.host.Fatal(fmt.Sprintf("cannot apply the snapshot at index %d: %v", meta.Index, err))
	}
	if err := r.log.SaveSnapshot(rd.Snapshot, rd.HardState); err != nil {
		n.host.Fatal(fmt.Sprintf("cannot save the snapshot at index %d: %v", meta.Index, err))
	}
	at := configuration{index: meta.Index, conf: meta.ConfState, members: members}
	r.history.all = []configuration{at}
	n.confMoved(r, at)
	r.setCommit(&raftpb.Entry{Index: meta.Index})
	r.applier.committed(meta.Index)
}

func (n *Node) confMoved(r *runningRaft, at configuration) {
	n.mu.Lock()
	n.conf = at
	n.forgetGuests()
	formed := n.formed
	n.mu.Unlock()
	n.updatePeers(r, at.members)
	n.updatePassiveRole(r)
	if formed {
		n.shareMembers()
	}
	if at.members.Removed[n.raftID] {
		n.learnOfRemoval()
	}
}

// raftPort is what the transport between peers calls.
type raftPort struct {
	n    *Node
	r    *runningRaft
	from uint64 // the only sender that is believed; 0: any
}

type forgedError struct{ from, claimed uint64 }

func (e forgedError) Error() string {
	return fmt.Sprintf("member %016x sent a message that claims to be from %016x", e.from, e.claimed)
}
func (e forgedError) WriteTo(w http.ResponseWriter) {
	http.Error(w, e.Error(), http.StatusUnauthorized)
}

type removedError struct{}

func (removedError) Error() string { return "the sender was removed from the cluster" }
func (removedError) WriteTo(w http.ResponseWriter) {
	http.Error(w, "the sender was removed from the cluster", http.StatusForbidden)
}

var _ rafthttp.Raft = (*raftPort)(nil)

func (p *raftPort) Process(ctx context.Context, m raftpb.Message) error {
	if p.from != 0 && m.From != p.from {
		return forgedError{p.from, m.From}
	}
	if p.IsIDRemoved(m.From) {
		return removedError{}
	}
	if m.Type == raftpb.MsgSnap {
		return nil // it comes as an offer, whose state is installed first
	}
	if !p.n.inbox.admit(&m) {
		return nil
	}
	select {
	case p.r.recvc <- m:
		return nil
	case <-ctx.Done():
		p.n.inbox.release(&m)
		return ctx.Err()
	case <-p.n.stopc:
		return raft.ErrStopped
	}
}

func (p *raftPort) IsIDRemoved(id uint64) bool {
	p.n.mu.Lock()
	defer p.n.mu.Unlock()
	return p.n.conf.members.Removed[id]
}

func (p *raftPort) later(call func()) {
	select {
	case p.r.callc <- call:
	case <-p.n.stopc:
	default: // a report may be lost: raft finds out by itself
	}
}

func (p *raftPort) ReportUnreachable(id uint64) {
	p.n.doubt(id)
	p.later(func() {
		delete(p.r.windows, id)
		p.r.node.ReportUnreachable(id)
	})
}

// ReportSnapshot has nothing to tell: snapshots are offered apart from raft's transport.
func (p *raftPort) ReportSnapshot(uint64, raft.SnapshotStatus) {}
