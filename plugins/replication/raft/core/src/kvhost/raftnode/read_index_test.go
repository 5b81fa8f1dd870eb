package raftnode

import (
	"testing"

	"kvhost/etcd/raftpb"
)

func TestAReadWaitsOnlyForWholeBatches(t *testing.T) {
	var r runningRaft
	parts := splitBatch(make([]byte, headerBytes+2*partBytes+1), 1, 1) // at the indexes 11 to 13
	// want[i] is the index for a read that raft has confirmed at 9+i.
	for part, want := range [][]uint64{
		{9, 10, 10, 12, 13, 14},
		{9, 10, 10, 10, 13, 14},
		{9, 10, 11, 12, 13, 14},
	} {
		r.setCommit(&raftpb.Entry{Index: uint64(11 + part), Data: parts[part]})
		for i := range want {
			if got := r.readIndex(uint64(9 + i)); got != want[i] {
				t.Errorf("after part %d, a read at %d waits for %d instead of %d", part, 9+i, got, want[i])
			}
		}
	}
}
