package raftnode

import (
	"context"
	"fmt"
	"time"
)

// This file handles nodes that introduce themselves although this node does not list them.
//
// A guest is a member that joined while this node was behind. It may lead, and then only it can send
// the entry that added it, so its messages and snapshots must be accepted first.
//
// A caller has data or a cluster, and contacts a node which belongs to none. It is missing from the
// peers option, and it still forbids forming a cluster without it.

const (
	maxUnlisted = 64
	// The first release says hello every 2 s, and waits up to 2 s for an answer.
	callerPatience = 5 * time.Second
	// A member asks for the messages of a peer that is down every 100 ms.
	soughtPatience = 300 * time.Millisecond
)

// member looks up a member or a guest. The caller holds n.mu.
func (n *Node) member(id uint64) (Member, bool) {
	if member, known := n.conf.members.Members[id]; known {
		return member, true
	}
	guest, known := n.guests[id]
	return guest, known
}

// admitGuest links to an authenticated caller that is a member of this formation by its own account.
func (n *Node) admitGuest(ctx context.Context, mine, caller *hello) {
	// The raft id derives from the node id, so a caller cannot claim that of another node.
	id := hash64(caller.ClusterID, caller.NodeID, caller.Birth)
	isWelcome := func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		_, known := n.member(id)
		return !known && !n.conf.members.Removed[id] && len(n.guests) < maxUnlisted
	}
	if mine.Formation == "" || caller.Formation != mine.Formation || !isWelcome() {
		return
	}
	for _, guest := range caller.Members {
		if guest.RaftID != raftIDText(id) || guest.ID != caller.NodeID {
			continue
		}
		n.onLoop(ctx, func(r *runningRaft) {
			if !isWelcome() || r.links.keep(id, guest.ID, n.addressOf(guest)) != nil {
				return
			}
			n.mu.Lock()
			n.guests[id] = guest
			n.mu.Unlock()
			n.host.Log(LogInfo, fmt.Sprintf("accepting messages from %s at %s, a new member that is not yet in this node's member list", guest.ID,
				n.addressOf(guest)))
			if r.node.BasicStatus().Lead == id {
				n.tellRole(r)
			}
		})
		return
	}
}

// forgetGuests drops the guests that the membership now mentions. The caller holds n.mu.
func (n *Node) forgetGuests() {
	for id := range n.guests {
		if _, known := n.conf.members.Members[id]; known || n.conf.members.Removed[id] {
			delete(n.guests, id)
		}
	}
}

func (n *Node) noteCaller(caller *hello) {
	for _, peer := range n.config.Peers {
		if peer.ID == caller.NodeID {
			return // this node asks it directly
		}
	}
	// A seed's peers are the operator's choice, and a node that waits with other data is no obstacle.
	isObstacle := caller.Formation != "" || caller.HasData && !n.host.Facts().IsSeed
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.formed || !isObstacle {
		delete(n.callers, caller.NodeID)
	} else if len(n.callers) < maxUnlisted {
		n.callers[caller.NodeID] = &peerView{hello: caller, at: time.Now()}
	}
}

func (n *Node) recentCallers() (all []hello) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for node, view := range n.callers {
		if time.Since(view.at) > callerPatience {
			delete(n.callers, node)
		} else {
			all = append(all, *view.hello)
		}
	}
	return all
}

// isSought reports whether an existing cluster may be looking for this node. It blocks until such a
// cluster has had the time to connect. A connection alone may come from an unrelated cluster with a
// wrong address, so it counts only until a hello could have followed.
func (n *Node) isSought() bool {
	select {
	case <-n.stopc:
		return true
	case <-time.After(soughtPatience - time.Since(n.listensSince)):
	}
	n.mu.Lock()
	awaitsHello := !n.soughtAt.IsZero() && time.Since(n.listensSince) < callerPatience
	n.mu.Unlock()
	return awaitsHello || len(n.recentCallers()) > 0
}
