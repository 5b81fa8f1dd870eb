package raftnode

import (
	"errors"
	"fmt"

	"kvhost/raftlog"

	"kvhost/etcd/raft"
	"kvhost/etcd/raftpb"
)

// storage is the log as raft sees it. Raft panics on a read error, so old entries that have become
// unreadable are reported as compacted, and a follower that needs them gets a snapshot. Only the loop
// uses it.
type storage struct {
	*raftlog.Log
	n          *Node
	r          *runningRaft
	unreadable uint64 // the highest index at which a read has failed
}

func (s *storage) Entries(lo, hi, maxBytes uint64) ([]raftpb.Entry, error) {
	if lo <= s.unreadable {
		return nil, raft.ErrCompacted
	}
	entries, err := s.Log.Entries(lo, hi, maxBytes)
	if err == nil || err == raft.ErrCompacted || err == raft.ErrUnavailable || errors.Is(err, raftlog.ErrGivenUp) {
		return entries, err
	}
	if lo > s.r.commit { // this node still needs them itself
		s.n.host.FatalData(fmt.Sprintf("%v. %s", err, corruptLogAdvice))
	}
	s.n.host.Log(LogError, fmt.Sprintf("%v. Followers that need these entries will receive a snapshot instead. Do "+
		"not restart this node until log truncation has removed the corrupt segment, or it will fail to start", err))
	s.unreadable = lo
	return nil, raft.ErrCompacted
}
