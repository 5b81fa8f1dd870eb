package raftnode

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// How much one call of Host.Apply carries at most.
const applyBytes = 4 << 20

const (
	// How long a node that stops goes on applying what is committed.
	lastPatience = 3 * time.Second
	// Between a read of the log that failed and the next, and how often that may happen in a row.
	readPause   = 100 * time.Millisecond
	readRetries = 50
)

// applier hands committed batches to the state machine, in order. It reads them from the log by
// itself, so that however far the state machine lags, no queue grows and the loop never waits.
type applier struct {
	n *Node
	r *runningRaft

	commit  uint64 // atomic: may be applied up to here
	wakec   chan struct{}
	endc    chan struct{} // closed: end when all that is committed is applied
	stopc   chan struct{} // closed: end at once
	donec   chan struct{} // closed: it has ended
	applied uint64        // atomic: index of the newest batch in the state

	// Held while the state changes: by the run of batches, or by an install.
	mu    sync.Mutex
	next  uint64 // the next entry to read
	parts assembler
	fails int    // reads of the log that failed in a row
	room  []byte // for the frames of a usual run
}

func newApplier(n *Node, r *runningRaft, applied, commit uint64) *applier {
	return &applier{n: n, r: r, commit: commit, applied: applied, next: applied + 1, room: make([]byte, 64<<10),
		wakec: make(chan struct{}, 1), endc: make(chan struct{}), stopc: make(chan struct{}), donec: make(chan struct{})}
}

func (a *applier) appliedIndex() uint64 { return atomic.LoadUint64(&a.applied) }

func (a *applier) committed(index uint64) {
	if index <= atomic.LoadUint64(&a.commit) {
		return
	}
	atomic.StoreUint64(&a.commit, index)
	a.wake()
}

func (a *applier) wake() {
	select {
	case a.wakec <- struct{}{}:
	default:
	}
}

// stop ends the applier when it has applied what is committed, or has run out of patience.
func (a *applier) stop() {
	close(a.endc)
	a.n.mu.Lock()
	mayEnd := a.n.stateFull == "" && a.n.missingKeys.ofApply() == "" // neither a full disk nor a key is waited for
	a.n.mu.Unlock()
	if mayEnd {
		select {
		case <-a.donec:
		case <-time.After(lastPatience):
		}
	}
	close(a.stopc)
}

func (a *applier) run() {
	defer close(a.donec)
	for {
		isLast := isClosed(a.endc)
		for !isClosed(a.stopc) && a.applySome() {
		}
		if isClosed(a.stopc) { // maybe between reading and applying
			return
		}
		if a.fails > 0 {
			select {
			case <-a.stopc:
				return
			case <-time.After(readPause):
			}
			continue
		}
		if isLast {
			return
		}
		select {
		case <-a.stopc:
			return
		case <-a.endc:
		case <-a.wakec:
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// applySome applies a piece of the log; false: there was nothing to do.
func (a *applier) applySome() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	commit := atomic.LoadUint64(&a.commit)
	if a.next > commit || a.n.stateFault().haltsApplier() {
		a.fails = 0
		return false
	}
	entries, err := a.r.log.Entries(a.next, commit+1, applyBytes)
	if err != nil {
		// A snapshot took the log's place a moment ago; its state is installed, and `next` moves.
		if a.isBehindLog() {
			a.n.host.Fatal(fmt.Sprintf("entry %d is committed but not applied, and is no longer in the log: %v", a.next, err))
		}
		// A segment may have gone with the old log under the reader; what lasts is damage.
		if a.fails++; a.fails > readRetries {
			a.n.host.FatalData(fmt.Sprintf("entry %d is committed but not applied, and cannot be read: %v. %s", a.next, err,
				corruptLogAdvice))
		}
		if a.fails == 2 {
			a.n.host.Log(LogWarning, fmt.Sprintf("committed entry %d is temporarily unreadable: %v", a.next, err))
		}
		return false
	}
	a.fails = 0
	if err := checkFormats(entries); err != nil {
		a.n.host.FatalData(err.Error())
	}
	run := make([]ordered, 0, len(entries))
	for i := range entries {
		run = a.parts.add(run, &entries[i])
	}
	a.next += uint64(len(entries))
	for len(run) > 0 {
		call := nextCall(run)
		if !a.apply(call) {
			return false
		}
		run = run[len(call):]
	}
	return true
}

func (a *applier) isBehindLog() bool {
	first, _ := a.r.log.FirstIndex()
	return a.next < first && a.appliedIndex()+1 < first
}

// apply hands over batches of one term; false: the node stops, or its state is corrupt.
func (a *applier) apply(run []ordered) bool {
	first, incarnation := atomic.LoadUint64(&a.applied)+1, a.n.identity.incarnation()
	frames, local := encodeCall(a.room, run, a.n.raftID)
	for done := 0; done < len(run); {
		err := a.n.host.Apply(incarnation, run[0].term, first+uint64(done), len(run)-done, frames)
		if err == nil {
			break
		}
		for at := a.n.host.Applied(); at.Incarnation == incarnation && done < len(run) && first+uint64(done) <= at.Index; done++ {
			frames = frames[frameHeadBytes+len(run[done].batch):]
		}
		failed := first + uint64(done)
		switch codeOf(err) {
		case CodeNoSpace, CodeStalled, CodeOverloaded:
		case CodeCorruption:
			atomic.StoreUint64(&a.applied, failed-1)
			a.n.isWaiting(&a.n.stateFull, "")
			a.n.cannotApply(a.r, failed, err)
			return false
		case CodeKeyMissing:
			// The host ends the process, with an exit code of its own.
			atomic.StoreUint64(&a.applied, failed-1)
			why := fmt.Sprintf("cannot apply entry %d: %v", failed, err)
			a.n.missingKeys.applyFailed(why)
			a.n.host.Log(LogError, why)
			<-a.stopc
			return false
		case CodeFormatUnsupported:
			a.n.host.FatalData(fmt.Sprintf("cannot apply entry %d: %v", failed, err))
		default:
			a.n.host.Fatal(fmt.Sprintf("the state machine failed at index %d: %v", failed, err))
		}
		// A full disk is waited for: this node lags, the others go on.
		a.n.isWaiting(&a.n.stateFull, fmt.Sprintf("the state machine cannot apply writes right now: %v", err))
		select {
		case <-a.stopc:
			return false
		case <-time.After(200 * time.Millisecond):
		}
	}
	a.n.isWaiting(&a.n.stateFull, "")
	atomic.StoreUint64(&a.applied, first+uint64(len(run))-1)
	a.n.moves.applied(local, run[0].term)
	return true
}

// wants reports whether a state at index should replace this node's. A state never goes back, because
// reads may have seen it.
func (a *applier) wants(index uint64) bool {
	applied := a.appliedIndex()
	return index > applied || index == applied && a.n.stateFault().isCorrupt()
}

// install runs `commit`, which replaces the state by one at index. False: the state is newer already.
func (a *applier) install(index, term uint64, commit func() error) (bool, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.wants(index) {
		return false, nil
	}
	if err := commit(); err != nil {
		return false, err
	}
	a.parts = assembler{}
	a.next = index + 1
	atomic.StoreUint64(&a.applied, index)
	a.n.moves.skipped(term)
	a.n.host.AppliedTo(index)
	a.n.clearFault()
	a.wake()
	return true, nil
}
