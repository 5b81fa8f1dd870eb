package raftnode

import (
	"time"

	"kvhost/etcd/rafthttp"
	"kvhost/etcd/raftpb"
)

// A stream counts as blocked when one write has taken this long.
const blockedAfter = 100 * time.Millisecond

// detour carries raft's small messages to a member while a forwarded write blocks the stream that they share.
// Otherwise a follower could neither answer heartbeats nor ask for a read index until the write has crossed
// the link. The detour sends each message as an HTTP request, as etcd's transport does while it has no
// stream, so every release accepts them. Raft does not depend on their order.
type detour struct {
	stream    *messageStream
	transport *rafthttp.Transport
}

// openDetour provides a detour around a member's stream until the caller runs the returned function.
func (l *links) openDetour(id uint64, stream *messageStream) (closeDetour func()) {
	l.n.mu.Lock()
	member, isKnown := l.n.member(id)
	l.n.mu.Unlock()
	address := l.n.addressOf(member)
	if !isKnown || checkAddress(address) != nil {
		return func() {}
	}
	transport, err := l.newTransport(l.key(id), member.ID)
	if err != nil { // The member's link has reported the same error.
		return func() {}
	}
	transport.AddRemote(rafthttp.ID(id), []string{l.n.config.url(address)})
	opened := &detour{stream, transport}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.detours[id] = opened
	return func() {
		l.mu.Lock()
		if l.detours[id] == opened {
			delete(l.detours, id)
		}
		l.mu.Unlock()
		transport.Stop()
	}
}

// divert takes messages for one member. If its stream is blocked, divert sends the small ones, and returns the rest.
func (l *links) divert(messages []raftpb.Message) (rest []raftpb.Message) {
	l.mu.RLock()
	d := l.detours[messages[0].To]
	l.mu.RUnlock()
	if d == nil || !d.stream.isBlocked() {
		return messages
	}
	for i, m := range messages {
		if m.Type == raftpb.MsgProp || m.Type == raftpb.MsgApp {
			rest = append(rest, m)
		} else {
			d.transport.Send(messages[i : i+1])
		}
	}
	return rest
}
