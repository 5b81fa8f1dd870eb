package raftnode

import (
	"testing"
	"time"

	"kvhost/etcd/raftpb"
)

func TestALargeWriteIsSavedInPiecesThatACrashMayPart(t *testing.T) {
	saved, hard := raftpb.HardState{Term: 3, Vote: 1, Commit: 9}, raftpb.HardState{Term: 4, Vote: 2, Commit: 20}
	var entries []raftpb.Entry
	for index := uint64(10); index <= 20; index++ {
		entries = append(entries, raftpb.Entry{Index: index, Term: 4, Data: make([]byte, saveBytes/3)})
	}
	last, term := uint64(9), saved.Term
	pieces := savePieces(saved, hard, entries)
	for i, piece := range pieces {
		bytes := 0
		for _, e := range piece.entries {
			if e.Index != last+1 {
				t.Fatalf("entry %d follows %d", e.Index, last)
			}
			last = e.Index
			bytes += e.Size()
		}
		if bytes > saveBytes {
			t.Errorf("piece %d has %d bytes", i, bytes)
		}
		if piece.hard.Term != 0 {
			term = piece.hard.Term
		}
		if term != hard.Term || piece.hard.Commit > last {
			t.Errorf("after piece %d the log ends at %d and the state is %+v", i, last, piece.hard)
		}
	}
	if len(pieces) < 4 || last != 20 || pieces[len(pieces)-1].hard.Commit != hard.Commit {
		t.Fatalf("%d pieces up to %d, the last with %+v", len(pieces), last, pieces[len(pieces)-1].hard)
	}
	if one := savePieces(saved, hard, nil); len(one) != 1 || one[0].hard.Commit != hard.Commit {
		t.Fatalf("a state without entries becomes %+v", one)
	}
}

func TestALeaderThatWritesForLongStaysInOffice(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	leader := c.leader()
	node := c.hosts[leader].node
	node.mu.Lock()
	term := node.term
	node.mu.Unlock()
	node.onLoop(node.life, func(r *runningRaft) {
		for end := time.Now().Add(4 * node.config.ElectionTimeout); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			node.beat(r)
		}
	})
	c.put(leader, "second")
	node.mu.Lock()
	defer node.mu.Unlock()
	if node.term != term {
		t.Fatalf("term %d became %d while the leader wrote", term, node.term)
	}
}
