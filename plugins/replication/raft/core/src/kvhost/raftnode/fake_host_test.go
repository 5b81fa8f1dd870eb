package raftnode

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// outcome of a proposal or a read, as the host would hear it.
type outcome struct {
	code  int
	text  string
	index uint64
}

// fakeHost is a host whose state is the list of batches that were applied. The first `durable` of
// them survive a restart.
type fakeHost struct {
	t    *testing.T
	name string
	node *Node

	mu         sync.Mutex
	nextSeq    uint64
	waiting    []byte
	proposals  map[uint64]chan outcome
	nextBatch  uint64
	readsWait  [2][]chan outcome
	readsAsked map[uint64][]chan outcome
	readsIndex map[uint64][]chan outcome
	reached    uint64 // by Apply or AppliedTo

	state       []string
	at          Position
	kept        []string
	keptAt      Position
	lastNow     uint64
	frozen      chan struct{} // not nil: Apply waits for it
	checkpoints map[uint64][]byte
	installing  []byte
	installs    int
	begun       int           // installs
	aborts      []bool        // whether each kept its files
	beginning   time.Duration // what the begin of an install takes
	badCommits  int           // installs that the disk still spoils
	reads       int64         // pieces of checkpoints served
	breakAfter  int64         // a piece that fails, once
	silent      chan struct{} // not nil: a piece waits for it
	opening     chan struct{} // not nil: a checkpoint waits for it
	lines       []string
	role        int
	leader      string

	isSeed          bool
	base            *Base
	report          string
	reports         map[string]string // by node
	members         []string
	corruptBatch    string // Apply fails at it until an install
	hasCorruptBlock bool   // CheckpointOpen fails until an install
	corruptCommits  int    // installs that still find a corrupt block

	eraseThrough uint64
	lacksKeyIn   string // the method that fails for lack of a key
	keyFailures  int
}

func newFakeHost(t *testing.T, name string) *fakeHost {
	return &fakeHost{t: t, name: name, nextSeq: uint64(time.Now().UnixNano()), nextBatch: 1, proposals: map[uint64]chan outcome{},
		readsAsked: map[uint64][]chan outcome{}, readsIndex: map[uint64][]chan outcome{}, checkpoints: map[uint64][]byte{},
		report: "of " + name, reports: map[string]string{}}
}

// reborn is the host after a crash: what was not durable is gone.
func (h *fakeHost) reborn() *fakeHost {
	h.mu.Lock()
	defer h.mu.Unlock()
	next := newFakeHost(h.t, h.name)
	next.state, next.at = append([]string(nil), h.kept...), h.keptAt
	next.kept, next.keptAt = next.state, next.at
	next.base, next.eraseThrough = h.base, h.eraseThrough
	return next
}

func (h *fakeHost) propose(batch string, patience time.Duration) chan outcome {
	done := make(chan outcome, 1)
	h.mu.Lock()
	h.nextSeq++
	var head [24 + headerBytes]byte
	binary.LittleEndian.PutUint64(head[0:], h.nextSeq)
	binary.LittleEndian.PutUint64(head[8:], uint64(patience))
	binary.LittleEndian.PutUint64(head[16:], uint64(len(batch)))
	h.waiting = append(append(h.waiting, head[:]...), batch...)
	h.proposals[h.nextSeq] = done
	h.mu.Unlock()
	h.node.Wake()
	return done
}

func (h *fakeHost) read(leader bool) chan outcome {
	done := make(chan outcome, 1)
	level := 0
	if leader {
		level = 1
	}
	h.mu.Lock()
	h.readsWait[level] = append(h.readsWait[level], done)
	h.mu.Unlock()
	h.node.Wake()
	return done
}

func (h *fakeHost) Log(level int, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lines = append(h.lines, text)
	if len(h.lines) > 5000 {
		h.lines = h.lines[1000:]
	}
}

func (h *fakeHost) logged(words string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, line := range h.lines {
		if strings.Contains(line, words) {
			return true
		}
	}
	return false
}

func (h *fakeHost) Fatal(text string) { panic(h.name + " is told to stop: " + text) }

func (h *fakeHost) FatalData(text string) { h.Fatal(text) }

func (h *fakeHost) LogLost(string) bool { return false }

func (h *fakeHost) MakeRoom(string, uint64) uint64 { return 0 }

// with runs a function under the host's lock.
func (h *fakeHost) with(run func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	run()
}

func (h *fakeHost) Facts() (facts Facts) {
	h.with(func() { facts = Facts{IsSeed: h.isSeed, MemoryBytes: 1 << 30, EraseThrough: h.eraseThrough} })
	return facts
}

func (h *fakeHost) checkKey(method string) (err error) {
	h.with(func() {
		if h.lacksKeyIn == method {
			h.keyFailures++
			err = &Error{CodeKeyMissing, "key 00ab is missing"}
		}
	})
	return err
}

func (h *fakeHost) CommonBase() *Base { return h.base }

func (h *fakeHost) Report() (report []byte) {
	h.with(func() { report = []byte(h.report) })
	return report
}

func (h *fakeHost) LogOpened(uint64) {}

func (h *fakeHost) MayRebuildFrom(string) bool { return true }

func (h *fakeHost) PeerReport(node string, report []byte, _ bool) error {
	h.with(func() { h.reports[node] = string(report) })
	if len(report) == 0 {
		return &Error{CodeFormatUnsupported, node + " is too old"}
	}
	return h.checkKey("PeerReport")
}

func (h *fakeHost) SetHeld(uint64) {}

func (h *fakeHost) SetMembers(nodes []string) { h.with(func() { h.members = nodes }) }

func (h *fakeHost) TakeProposals() []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	taken := h.waiting
	h.waiting = nil
	return taken
}

func (h *fakeHost) FinishProposal(seq uint64, code int, text string) {
	h.mu.Lock()
	done := h.proposals[seq]
	delete(h.proposals, seq)
	h.mu.Unlock()
	if done != nil {
		done <- outcome{code: code, text: text}
	}
}

func (h *fakeHost) TakeReads(leader bool) uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	level := 0
	if leader {
		level = 1
	}
	if len(h.readsWait[level]) == 0 {
		return 0
	}
	h.nextBatch++
	h.readsAsked[h.nextBatch] = h.readsWait[level]
	h.readsWait[level] = nil
	return h.nextBatch
}

func (h *fakeHost) ReadsReady(batch, index uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.readsIndex[index] = append(h.readsIndex[index], h.readsAsked[batch]...)
	delete(h.readsAsked, batch)
	h.grant()
}

func (h *fakeHost) grant() {
	for index, all := range h.readsIndex {
		if index > h.reached {
			continue
		}
		for _, done := range all {
			done <- outcome{index: h.reached}
		}
		delete(h.readsIndex, index)
	}
}

func (h *fakeHost) ReadsFailed(batch uint64, code int, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, done := range h.readsAsked[batch] {
		done <- outcome{code: code, text: text}
	}
	delete(h.readsAsked, batch)
}

func (h *fakeHost) ExpireReads() []uint64 { return nil }

func (h *fakeHost) Apply(incarnation, term, first uint64, count int, frames []byte) error {
	if err := h.checkKey("Apply"); err != nil {
		return err
	}
	h.mu.Lock()
	frozen := h.frozen
	h.mu.Unlock()
	if frozen != nil {
		<-frozen
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.at.Incarnation == incarnation && h.at.Index != 0 && first != h.at.Index+1 {
		return fmt.Errorf("index %d after %d", first, h.at.Index)
	}
	for i := 0; i < count; i++ {
		now := binary.LittleEndian.Uint64(frames)
		seq := binary.LittleEndian.Uint64(frames[8:])
		size := binary.LittleEndian.Uint64(frames[16:])
		batch := string(frames[24 : 24+size])
		frames = frames[24+size:]
		if size > 0 && batch == h.corruptBatch {
			return &Error{CodeCorruption, "a block is corrupt"}
		}
		if size > 0 {
			if now < h.lastNow {
				return fmt.Errorf("the stamp went back from %d to %d", h.lastNow, now)
			}
			h.lastNow = now
			h.state = append(h.state, batch)
		}
		h.at = Position{incarnation, term, first + uint64(i)}
		if done := h.proposals[seq]; seq != 0 && done != nil {
			delete(h.proposals, seq)
			done <- outcome{index: h.at.Index}
		}
	}
	h.reached = h.at.Index
	h.grant()
	return nil
}

func (h *fakeHost) AppliedTo(index uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reached = index
	h.grant()
}

// flush makes durable what is applied.
func (h *fakeHost) flush() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.kept, h.keptAt = append([]string(nil), h.state...), h.at
}

func (h *fakeHost) Applied() Position {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.at
}

func (h *fakeHost) Durable() Position {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.keptAt
}

func (h *fakeHost) HasData() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.state) > 0
}

func (h *fakeHost) NowMs() uint64 { return uint64(time.Now().UnixMilli()) }

func (h *fakeHost) RoleChanged(role int, _, leader string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.role, h.leader = role, leader
}

type fakeState struct {
	At      Position
	Batches []string
}

func (h *fakeHost) CanCheckpoint() bool { return true }

func (h *fakeHost) CheckpointOpen() (uint64, Position, []byte, error) {
	if err := h.checkKey("CheckpointOpen"); err != nil {
		return 0, Position{}, nil, err
	}
	h.mu.Lock()
	opening := h.opening
	h.mu.Unlock()
	if opening != nil {
		<-opening
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.hasCorruptBlock {
		return 0, Position{}, nil, &Error{CodeCorruption, "a block is corrupt"}
	}
	content, err := json.Marshal(fakeState{h.at, h.state})
	h.nextBatch++
	h.checkpoints[h.nextBatch] = content
	return h.nextBatch, h.at, []byte(`{"files":[{"name":"state"},{"name":"empty"}]}`), err
}

func (h *fakeHost) CheckpointRead(id uint64, file string, offset uint64, buffer []byte) (int, error) {
	if pieces := atomic.AddInt64(&h.reads, 1); pieces == atomic.LoadInt64(&h.breakAfter) {
		return 0, fmt.Errorf("this read fails once")
	}
	h.mu.Lock()
	silent := h.silent
	h.mu.Unlock()
	if silent != nil {
		<-silent
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	content := h.checkpoints[id]
	if file == "empty" || offset >= uint64(len(content)) {
		return 0, nil
	}
	if len(buffer) > 5000 {
		buffer = buffer[:5000]
	}
	return copy(buffer, content[offset:]), nil
}

func (h *fakeHost) CheckpointClose(id uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.checkpoints, id)
}

func (h *fakeHost) InstallBegin(manifest []byte) (uint64, error) {
	if err := h.checkKey("InstallBegin"); err != nil {
		return 0, err
	}
	h.mu.Lock()
	beginning := h.beginning
	h.mu.Unlock()
	time.Sleep(beginning)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.installing = nil
	h.begun++
	return 1, nil
}

func (h *fakeHost) InstallWanted(uint64) ([]byte, error) { return nil, nil }

func (h *fakeHost) InstallWrite(id uint64, file string, offset uint64, bytes []byte) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if offset != uint64(len(h.installing)) {
		return fmt.Errorf("a piece at %d, expected at %d", offset, len(h.installing))
	}
	h.installing = append(h.installing, bytes...)
	return nil
}

func (h *fakeHost) InstallCommit(id uint64) error {
	if err := h.checkKey("InstallCommit"); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.badCommits > 0 {
		h.badCommits--
		return &Error{CodeIOError, "a block of the state received cannot be read"}
	}
	if h.corruptCommits > 0 {
		h.corruptCommits--
		return &Error{CodeCorruption, "a received block is corrupt"}
	}
	var s fakeState
	if err := json.Unmarshal(h.installing, &s); err != nil {
		return err
	}
	h.state, h.at = s.Batches, s.At
	h.kept, h.keptAt = append([]string(nil), h.state...), h.at
	h.installs++
	h.corruptBatch, h.hasCorruptBlock = "", false
	return nil
}

func (h *fakeHost) InstallAbort(_ uint64, keepsFiles bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.aborts = append(h.aborts, keepsFiles)
}

func (h *fakeHost) batches() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]string(nil), h.state...)
}
