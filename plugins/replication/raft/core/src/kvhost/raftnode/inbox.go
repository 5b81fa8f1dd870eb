package raftnode

import (
	"sync"

	"kvhost/etcd/raftpb"
)

// The host does not count a smaller queue, which saves a call for each ordinary message.
const uncountedBytes = 64 << 10

// inbox accounts for the entries that peers have sent and that raft has not taken yet. It reports
// their size to the host, which then holds back the large requests of this node's own clients.
//
// A forwarded write also counts in its follower's budget until it is applied, which holds back that
// node's clients. The leader's limit for each follower matters only if the leader stalls.
type inbox struct {
	host Host

	mu       sync.Mutex
	window   int64
	total    int64
	bySender map[uint64]int64
	reported int64
	isClosed bool
}

func newInbox(host Host) *inbox {
	return &inbox{host: host, window: maxMessageBytes, bySender: map[uint64]int64{}}
}

// setPeers sets the limit for each follower. Two followers get a quarter of the node's memory each,
// which is all that their hosts let them have in flight. More followers share that total.
func (b *inbox) setPeers(count int) {
	window := int64(maxProposalBytes)
	if budget := int64(b.host.Facts().MemoryBytes / 4); budget != 0 && budget < window {
		window = budget
	}
	if count > 2 {
		window = 2 * window / int64(count)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.window = window
}

// admit counts a message, or reports that it must be dropped. The leader repeats entries that were
// dropped, and a dropped proposal ends at its deadline.
func (b *inbox) admit(m *raftpb.Message) bool {
	bytes := entryBytes(m.Entries)
	if bytes == 0 {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if m.Type == raftpb.MsgProp && b.bySender[m.From] >= b.window ||
		m.Type != raftpb.MsgProp && b.total >= maxAppendBytes {
		return false
	}
	b.change(m.From, bytes)
	return true
}

// release ends the count of an admitted message.
func (b *inbox) release(m *raftpb.Message) {
	if bytes := entryBytes(m.Entries); bytes != 0 {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.change(m.From, -bytes)
	}
}

// close ends the calls of the host. etcd's transport can deliver a message after it has stopped.
func (b *inbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isClosed = true
	b.change(0, 0)
}

func (b *inbox) change(sender uint64, bytes int64) {
	b.total += bytes
	if b.bySender[sender] += bytes; b.bySender[sender] == 0 {
		delete(b.bySender, sender)
	}
	held := b.total
	if held <= uncountedBytes || b.isClosed {
		held = 0
	}
	if held != b.reported {
		b.reported = held
		b.host.SetHeld(uint64(held))
	}
}
