package raftnode

import (
	"testing"

	"kvhost/etcd/raftpb"
)

// budgetHost has a memory budget of 64 MiB, and remembers what the inbox reports.
type budgetHost struct {
	Host
	held uint64
}

func (h *budgetHost) Facts() Facts         { return Facts{MemoryBytes: 64 << 20} }
func (h *budgetHost) SetHeld(bytes uint64) { h.held = bytes }

func forwardedFrom(sender uint64, bytes int) *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgProp, From: sender, Entries: []raftpb.Entry{{Data: make([]byte, bytes)}}}
}

func TestForwardedWritesStayWithinTheNodesBudget(t *testing.T) {
	host := &budgetHost{}
	queue := newInbox(host)
	queue.setPeers(4)
	var admitted []*raftpb.Message
	for i := 0; i < 200; i++ {
		if m := forwardedFrom(uint64(1+i%4), 1<<20); queue.admit(m) {
			admitted = append(admitted, m)
		}
	}
	if len(admitted) != 32 || host.held != 32<<20 {
		t.Fatalf("admitted %d MiB and reported %d bytes; want half of 64 MiB", len(admitted), host.held)
	}
	for _, m := range admitted {
		queue.release(m)
	}
	if host.held != 0 {
		t.Fatalf("an empty inbox reports %d bytes", host.held)
	}
}

func TestOneFollowersLargeWriteDoesNotDisplaceAnothers(t *testing.T) {
	host := &budgetHost{}
	queue := newInbox(host)
	queue.setPeers(2)
	if !queue.admit(forwardedFrom(1, 60<<20)) {
		t.Fatal("a write that is larger than the window was dropped")
	}
	if queue.admit(forwardedFrom(1, 1)) {
		t.Fatal("a follower has exceeded its window")
	}
	if !queue.admit(forwardedFrom(2, 1)) || !queue.admit(forwardedFrom(2, 1)) {
		t.Fatal("the other follower's writes were dropped")
	}
	queue.close()
	queue.admit(forwardedFrom(2, 1<<20))
	if host.held != 0 {
		t.Fatalf("a closed inbox reports %d bytes", host.held)
	}
}
