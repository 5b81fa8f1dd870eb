package raftnode

import (
	"fmt"
	"time"

	"kvhost/etcd/raft"
)

const (
	// It is shorter than retryPause, so an attempt falls between two snapshots that a follower rejects.
	erasurePause = 500 * time.Millisecond
	// A follower that is fetching entries gets one to two such periods for them, which saves it a snapshot.
	erasureGrace = 5 * time.Second
)

// erasure paces the work for Facts.EraseThrough. The loop owns it.
type erasure struct {
	nextAttempt  time.Time
	due          time.Time
	dueIndex     uint64 // the limit when the current grace period began
	overdueIndex uint64 // the limit when the previous one began
}

// keepFrom returns how far to cut a log that may be cut up to limit, while followers are fetching the
// entries above streamed.
func (e *erasure) keepFrom(limit, streamed uint64, now time.Time) uint64 {
	if !now.Before(e.due) {
		e.overdueIndex, e.dueIndex, e.due = e.dueIndex, limit, now.Add(erasureGrace)
	}
	if streamed < e.overdueIndex {
		streamed = e.overdueIndex
	}
	if streamed < limit {
		return streamed
	}
	return limit
}

// erase cuts the log regardless of its retention, until it has no trace of the entries that the host names.
func (n *Node) erase(r *runningRaft) {
	now := time.Now()
	if now.Before(r.erasure.nextAttempt) {
		return
	}
	r.erasure.nextAttempt = now.Add(erasurePause)
	index := n.host.Facts().EraseThrough
	if index <= r.log.ErasedThrough() {
		r.erasure = erasure{nextAttempt: r.erasure.nextAttempt}
		return
	}
	n.markDurable(r)
	newest, _ := r.log.Snapshot()
	keepFrom := r.erasure.keepFrom(r.snapshots.keepFrom(newest.Metadata.Index), streamedIndex(r), now)
	if err := r.log.Erase(index, keepFrom); err != nil {
		n.host.Fatal(err.Error())
	}
	if r.log.ErasedThrough() >= index {
		n.host.Log(LogInfo, fmt.Sprintf("erased the raft log up to index %d", index))
	}
}

// streamedIndex is the highest index that every follower has which is fetching entries from this node.
func streamedIndex(r *runningRaft) uint64 {
	index, _ := r.log.LastIndex()
	if r.node.BasicStatus().RaftState != raft.StateLeader {
		return index
	}
	first, _ := r.log.FirstIndex()
	r.node.WithProgress(func(_ uint64, _ raft.ProgressType, progress raft.Progress) {
		isHealthy := progress.RecentActive || progress.State == raft.StateReplicate
		if isHealthy && progress.Next >= first && progress.Match < index {
			index = progress.Match
		}
	})
	return index
}
