package raftnode

import "kvhost/etcd/raftpb"

// Reads do not wait for a batch of which only some parts are committed, because the others may take a long
// time to cross a slow link. No node applies a batch before its last part is committed, so until then no
// client has seen it or had it acknowledged. A read therefore needs only the entries before its first part.

// setCommit takes the newest committed entry. For a snapshot, which never divides a batch, the entry has
// only an index.
func (r *runningRaft) setCommit(e *raftpb.Entry) {
	whole := e.Index
	if h, ok := readHeader(e.Data); ok && e.Type == raftpb.EntryNormal && h.part+1 < h.parts {
		whole -= uint64(h.part) + 1
	}
	r.commit = e.Index
	r.wholeCommit.Store(whole)
}

// readIndex returns the index that a read must wait for, given the commit index that raft has confirmed for it.
func (r *runningRaft) readIndex(confirmed uint64) uint64 {
	if whole := r.wholeCommit.Load(); whole < confirmed && confirmed <= r.commit {
		return whole
	}
	return confirmed
}
