package raftnode

import (
	"time"

	"kvhost/etcd/raft"
	"kvhost/etcd/raftpb"
	"kvhost/raftlog"
)

// What is written to the log and synced at once, about. A larger write of a client comes in pieces, or the
// others would hear nothing of their leader for as long as its disk takes, and elect another.
const saveBytes = 4 << 20

type savePiece struct {
	hard    raftpb.HardState
	entries []raftpb.Entry
}

// savePieces keeps raft's rules for a crash between pieces: the term and the vote are there with the first
// entry, the commit with the last, since it may name that. A membership change begins a piece, and the
// commit index precedes it: a log that holds a change must show that the change before it is committed.
func savePieces(saved, hard raftpb.HardState, entries []raftpb.Entry) []savePiece {
	var pieces []savePiece
	from, bytes, commit := 0, 0, saved.Commit
	for i := range entries {
		size := entries[i].Size()
		commitsFirst := entries[i].Type != raftpb.EntryNormal && hard.Commit > commit && entries[i].Index-1 > commit
		if commitsFirst {
			if commit = hard.Commit; commit >= entries[i].Index {
				commit = entries[i].Index - 1
			}
		}
		if commitsFirst || i > from && bytes+size > saveBytes {
			piece := savePiece{entries: entries[from:i]}
			if !raft.IsEmptyHardState(hard) {
				piece.hard = raftpb.HardState{Term: hard.Term, Vote: hard.Vote, Commit: commit}
			}
			pieces = append(pieces, piece)
			from, bytes = i, 0
		}
		bytes += size
	}
	return append(pieces, savePiece{hard, entries[from:]})
}

// save makes durable what raft asks for; false: the node stops, and the rest was not written.
func (n *Node) save(r *runningRaft, rd raft.Ready) bool {
	saved, _, _ := r.log.InitialState()
	for i, piece := range savePieces(saved, rd.HardState, rd.Entries) {
		if i > 0 {
			n.beat(r)
		}
		if len(piece.entries) == 0 && raft.IsEmptyHardState(piece.hard) {
			continue
		}
		if !n.waitToSave(r, raftlog.RecordBytes(piece.entries)) {
			return false
		}
		began := time.Now()
		if err := r.log.Save(piece.hard, piece.entries); err != nil {
			n.host.Fatal(err.Error())
		}
		if len(piece.entries) > 0 {
			n.syncTimes.record(time.Since(began))
		}
	}
	return true
}

// beat sends heartbeats while raft waits for its log. They say nothing but who leads in a term that is
// saved; they commit nothing.
func (n *Node) beat(r *runningRaft) {
	status := r.node.BasicStatus()
	saved, _, _ := r.log.InitialState()
	if status.RaftState != raft.StateLeader || status.Term != saved.Term || time.Since(r.beatAt) < n.config.HeartbeatInterval {
		return
	}
	r.beatAt = time.Now()
	var beats []raftpb.Message
	r.node.WithProgress(func(id uint64, _ raft.ProgressType, _ raft.Progress) {
		if id != n.raftID {
			beats = append(beats, raftpb.Message{Type: raftpb.MsgHeartbeat, To: id, From: n.raftID, Term: status.Term})
		}
	})
	n.send(r, beats)
}
