package raftnode

import (
	"time"

	"kvhost/etcd/raftpb"
)

// etcd limits its queues by the number of messages, and a leader sends one more message for each
// heartbeat reply. Behind a slow link or disk, gigabytes could pile up. These limits are in bytes.
const (
	// The entries that one follower has not acknowledged, and those that wait for its loop.
	maxAppendBytes = 24 << 20
	// The forwarded proposals of one follower that wait in the leader's inbox, unless the node's
	// budget is smaller.
	maxProposalBytes = 128 << 20
	// A window that has seen no answer for so long describes messages that were lost.
	windowPatience = 5 * time.Second
)

func entryBytes(entries []raftpb.Entry) (sum int64) {
	for i := range entries {
		sum += int64(len(entries[i].Data))
	}
	return sum
}

// sendWindows holds what a leader has sent to each follower without an answer. Only the loop uses it.
type sendWindows map[uint64]*sendWindow

type sendWindow struct {
	sent    []sentEntries
	bytes   int64
	movedAt time.Time
}

type sentEntries struct {
	last  uint64
	bytes int64
}

// limit counts an append, or takes its entries out if the follower's window is full. The follower
// then rejects a later append, and raft sends the entries again.
func (all sendWindows) limit(m *raftpb.Message, now time.Time) {
	if len(m.Entries) == 0 {
		return
	}
	w := all[m.To]
	if w == nil || now.Sub(w.movedAt) > windowPatience {
		w = &sendWindow{}
		all[m.To] = w
	}
	if w.bytes >= maxAppendBytes {
		m.Entries = nil
		return
	}
	sent := sentEntries{m.Entries[len(m.Entries)-1].Index, entryBytes(m.Entries)}
	w.sent, w.bytes, w.movedAt = append(w.sent, sent), w.bytes+sent.bytes, now
}

// answered takes a follower's reply to an append.
func (all sendWindows) answered(m raftpb.Message) {
	w := all[m.From]
	if w == nil {
		return
	}
	kept := w.sent[:0]
	for _, sent := range w.sent {
		// A rejection means that what preceded the rejected append has left the queues too.
		if sent.last <= m.Index {
			w.bytes -= sent.bytes
		} else {
			kept = append(kept, sent)
		}
	}
	w.sent = kept
}

// stepHeartbeatReplies gives raft one reply of each follower in a round. Raft answers every reply
// of a lagging follower with entries, which it may have to read from the disk. More replies would
// queue up during those reads, and the loop would never catch up. A read whose reply is dropped is
// confirmed as soon as a quorum has answered a later one.
func (n *Node) stepHeartbeatReplies(r *runningRaft) {
	for from, reply := range r.heartbeatReplies {
		delete(r.heartbeatReplies, from)
		n.step(r, reply)
	}
}
