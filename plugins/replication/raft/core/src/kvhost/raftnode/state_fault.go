package raftnode

import (
	"errors"
	"fmt"
)

var errCorruptState = errors.New("this node's tables are corrupt")

// stateFault describes corrupt tables of this replica; the zero value means that none are known. The
// node keeps its log and its vote, and rebuilds its state from a sound peer (rebuild.go).
type stateFault struct {
	cause    string
	isStuck  bool // the next batch cannot be applied
	isPaused bool // batches could be applied, but a rebuild is in flight
	isSole   bool // there is no other member
	// The state may lack writes that were acknowledged before the last restart.
	isBehind bool
	// The host has marked a table, and may find it intact again.
	isFromHost bool
}

func (f stateFault) isCorrupt() bool    { return f.cause != "" }
func (f stateFault) haltsApplier() bool { return f.isStuck || f.isPaused }

// servesReads is true if no client can have seen a newer state than the one that is stuck.
func (f stateFault) servesReads() bool { return f.isSole && !f.isBehind }

// refusal is the answer to new requests while the applier is halted.
func (f stateFault) refusal() (int, string) {
	if !f.isSole {
		return CodeNoQuorum, "this node's tables are corrupt, and it is rebuilding them from a peer; use another node: " + f.cause
	}
	refused := "writes are refused"
	if f.isBehind {
		refused = "they may lack acknowledged writes, so only local reads are served"
	}
	return CodeCorruption, fmt.Sprintf("this node's tables are corrupt, and %s; stop the node and run `kvctl repair`: %s", refused, f.cause)
}

// inFlightOutcome is the answer to writes that are in the log; CodeOK: they can still be applied.
func (f stateFault) inFlightOutcome() (int, string) {
	switch {
	case !f.haltsApplier():
		return CodeOK, ""
	case f.isSole:
		return CodeCorruption, "this node's tables are corrupt. The write is in the log and may take effect after you stop the " +
			"node and run `kvctl repair`: " + f.cause
	}
	return CodeOutcomeUnknown, "this node's tables are corrupt, so it cannot apply the write; the write may or may " +
		"not take effect: " + f.cause
}

func (n *Node) stateFault() stateFault {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.fault
}

// cannotApply halts the applier before the batch at `index`.
func (n *Node) cannotApply(r *runningRaft, index uint64, cause error) {
	n.mu.Lock()
	fault := stateFault{cause: fmt.Sprintf("cannot apply entry %d: %v", index, cause), isStuck: true,
		isSole: len(n.conf.members.Members) == 1}
	n.mu.Unlock()
	if fault.isSole {
		n.updateIdentity(func(i *identity) {
			if index > r.openedAt {
				i.StuckAt = index
			}
			fault.isBehind = index != i.StuckAt
		})
	}
	n.noteFault(r, fault)
}

// noteFault records corruption and starts the rebuild.
func (n *Node) noteFault(r *runningRaft, fault stateFault) {
	n.mu.Lock()
	isNew := !n.fault.isCorrupt() || fault.isStuck
	if isNew {
		n.fault = fault
	}
	startsRebuild := !n.isRebuilding && !fault.isSole
	n.isRebuilding = n.isRebuilding || startsRebuild
	n.mu.Unlock()
	switch {
	case fault.isSole:
		_, why := fault.refusal()
		n.host.Log(LogError, why)
	case isNew:
		n.host.Log(LogError, "this node's tables are corrupt. It will rebuild them from a healthy peer; if there is "+
			"none, stop the node and run `kvctl repair`: "+fault.cause)
	}
	if startsRebuild {
		n.goRun("rebuild", func() { n.rebuild(r) })
	}
}

// clearFault is called when a checkpoint has replaced the state.
func (n *Node) clearFault() {
	n.mu.Lock()
	wasCorrupt := n.fault.isCorrupt()
	n.fault = stateFault{}
	n.mu.Unlock()
	if wasCorrupt {
		n.host.Log(LogInfo, "the corrupt tables were replaced by a peer's checkpoint")
		n.Wake()
	}
}

// heedHost starts a rebuild if the host has found a corrupt table, and ends it if the table is intact.
func (n *Node) heedHost() {
	isCorrupt := n.host.Facts().IsCorrupt
	n.mu.Lock()
	r, isKnown := n.raft, n.fault.isCorrupt() || len(n.conf.members.Members) == 1
	isCleared := !isCorrupt && n.fault.isFromHost && !n.fault.isPaused
	if isCleared {
		n.fault = stateFault{}
	}
	n.mu.Unlock()
	if !isKnown && isCorrupt {
		n.noteFault(r, stateFault{cause: "a read has found a corrupt table, which the node's log names", isFromHost: true})
	}
}

// isSound is false for a member that has reported corrupt tables, or whose report the host has rejected.
func (n *Node) isSound(id uint64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	member, _ := n.member(id)
	view := n.hellos[n.addressOf(member)]
	return !n.rejected[id] && (view == nil || view.hello == nil || !view.hello.IsCorrupt)
}
