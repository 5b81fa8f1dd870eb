package raftnode

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"kvhost/etcd/raftpb"
)

// A replica with corrupt tables asks the peers that its host allows for a checkpoint that is at least
// as new as its own state. The transfer is that of a snapshot, but any member may send it, and the log stays
// as it is. A peer of the first release answers 404.

const (
	rebuildPath     = ownPrefix + "rebuild"
	rebuildPoll     = 250 * time.Millisecond
	maxRebuildPause = 16 * time.Second
)

type rebuildRequest struct {
	From  uint64 `json:"from"`
	Index uint64 `json:"index"` // the checkpoint must reach it
	// A random number. Repeating it asks whether the transfer still runs, and 0 only asks whether one
	// could begin.
	Attempt uint64 `json:"attempt"`
}

// backoff runs a step only after a pause that doubles each time.
type backoff struct {
	next  time.Time
	pause time.Duration
}

func (b *backoff) run(step func()) {
	if time.Now().Before(b.next) {
		return
	}
	step()
	if b.pause == 0 {
		b.pause = rebuildPoll
	} else if b.pause < maxRebuildPause {
		b.pause *= 2
	}
	b.next = time.Now().Add(b.pause)
}

// rebuild runs until the state is sound again.
func (n *Node) rebuild(r *runningRaft) {
	var handOvers, attempts backoff
	for {
		n.mu.Lock()
		n.isRebuilding = n.fault.isCorrupt()
		isDone, members := !n.isRebuilding, n.conf.members.Members
		n.mu.Unlock()
		if isDone {
			return
		}
		handOvers.run(n.giveUpLead)
		var sources []Member
		for id, source := range members { // in random order
			if id != n.raftID && n.isSound(id) && n.mayRebuildFrom(source) {
				sources = append(sources, source)
			}
		}
		if len(sources) == 0 {
			attempts = backoff{} // The host spaces the turns.
		} else {
			attempts.run(func() {
				for _, source := range sources {
					n.rebuildFrom(r, source)
				}
			})
		}
		if !n.sleep(rebuildPoll) {
			return
		}
	}
}

func (n *Node) mayRebuildFrom(source Member) bool {
	return n.stateFault().isCorrupt() && n.host.MayRebuildFrom(source.ID)
}

// sleep returns false if the node stops meanwhile.
func (n *Node) sleep(pause time.Duration) bool {
	select {
	case <-n.stopc:
		return false
	case <-time.After(pause):
		return true
	}
}

// giveUpLead does nothing if no sound voter can take over.
func (n *Node) giveUpLead() {
	n.mu.Lock()
	mayHandOver := n.role == roleLeader && len(n.conf.conf.Voters) > 1
	n.mu.Unlock()
	if mayHandOver {
		ctx, cancel := context.WithTimeout(n.life, 5*n.config.ElectionTimeout)
		defer cancel()
		if _, _, err := n.transferLeader(ctx, ""); err != nil {
			n.host.Log(LogDebug, "could not transfer leadership yet: "+err.Error())
		}
	}
}

// rebuildFrom returns when the state is sound or the attempt has failed.
func (n *Node) rebuildFrom(r *runningRaft, source Member) {
	ask := func(attempt uint64) bool {
		request := rebuildRequest{From: n.raftID, Index: r.applier.appliedIndex(), Attempt: attempt}
		if n.stateFault().isStuck {
			request.Index++ // the source must have applied what this node cannot
		}
		err := n.post(source.ID, n.addressOf(source), rebuildPath, request, &struct{}{}, helloPatience)
		if err != nil {
			n.host.Log(LogDebug, fmt.Sprintf("cannot get a checkpoint from %s: %v", source.ID, err))
		}
		return err == nil
	}
	if !n.mayRebuildFrom(source) || !ask(0) {
		return
	}
	// The state must not move past the checkpoint while that is in flight.
	n.pauseApplier(r, true)
	defer n.pauseApplier(r, false)
	for attempt := hash64(randomName()); n.mayRebuildFrom(source) && ask(attempt) && n.sleep(rebuildPoll); {
	}
}

func (n *Node) pauseApplier(r *runningRaft, isPaused bool) {
	n.mu.Lock()
	n.fault.isPaused = isPaused && n.fault.isCorrupt()
	n.mu.Unlock()
	r.applier.wake()
}

func (s *snapshots) serveRebuild(w http.ResponseWriter, r *http.Request) {
	var request rebuildRequest
	if !readJSON(w, r, &request) {
		return
	}
	s.n.mu.Lock()
	member, known := s.n.conf.members.Members[request.From]
	s.n.mu.Unlock()
	if !known || !s.n.isFrom(r, member.ID) {
		http.Error(w, "the request's sender does not match the member id in the request", http.StatusUnauthorized)
		return
	}
	if err := s.beginRebuild(request); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	writeJSON(w, struct{}{})
}

func (s *snapshots) beginRebuild(request rebuildRequest) error {
	if s.n.stateFault().isCorrupt() {
		return errCorruptState
	}
	// Under load, a follower is always a little behind.
	for end := time.Now().Add(helloPatience / 2); s.r.applier.appliedIndex() < request.Index; {
		if time.Now().After(end) || !s.n.sleep(10*time.Millisecond) {
			return fmt.Errorf("this node has not applied entry %d yet", request.Index)
		}
	}
	if request.Attempt == 0 {
		return nil
	}
	s.mu.Lock()
	isRepeated, isRunning := s.requests[request.From] == request.Attempt, s.transfers[request.From] != nil
	s.requests[request.From] = request.Attempt
	s.mu.Unlock()
	if isRepeated && !isRunning {
		return fmt.Errorf("the transfer has ended")
	}
	if !isRepeated {
		s.start(raftpb.Message{Type: raftpb.MsgSnap, From: s.n.raftID, To: request.From}, true)
	}
	return nil
}
