// Package raftnode is one member of a replicated cluster: etcd's raft, its log, its transport between
// peers, membership, and snapshots that are checkpoints of the host's state machine.
//
// Goroutines: the loop owns the raft state machine and never waits for the host's state machine;
//
//	the applier hands committed batches to it; a few more talk to peers.
//
// Errors:     a failing disk or state machine, a broken invariant and a panic end the process through
//
//	Host.Fatal: what this node knows is safe only while its log is.
package raftnode

import "errors"

// Levels of the host's log.
const (
	LogDebug = iota
	LogInfo
	LogWarning
	LogError
)

// Status codes, as the host's table numbers them.
const (
	CodeOK                = 0
	CodeInvalidArgument   = 2
	CodeNotSupported      = 8
	CodeConflict          = 12
	CodeOverloaded        = 15
	CodeNoQuorum          = 18
	CodeStalled           = 19
	CodeStarting          = 20
	CodeDraining          = 21
	CodeOutcomeUnknown    = 22
	CodeDeadlineExceeded  = 23
	CodeNoSpace           = 24
	CodeIOError           = 25
	CodeCorruption        = 26
	CodeConfigError       = 30
	CodeAddressInUse      = 33
	CodeFormatUnsupported = 35
	CodeConnectionFailed  = 36
	CodeInternal          = 38
	CodeKeyMissing        = 40
)

// Roles, as the host's table numbers them.
const (
	roleLeader    = 1
	roleFollower  = 2
	roleCandidate = 3
	roleLearner   = 4
)

// Error is a failure with its status code.
type Error struct {
	Code int
	Text string
}

func (e *Error) Error() string { return e.Text }

// codeOf returns the status code of an error that is not nil.
func codeOf(err error) int {
	var known *Error
	if errors.As(err, &known) {
		return known.Code
	}
	return CodeInternal
}

// Position in the order of batches.
type Position struct {
	Incarnation, Term, Index uint64
}

// Facts describe the host's state and limits.
type Facts struct {
	IsSeed      bool   // the operator wants a new cluster to be formed from this state
	MemoryBytes uint64 // the budget of the whole node
	IsCorrupt   bool   // the host has found a corrupt table
	IsRejoining bool   // this empty node takes the place of a member with the same id
	// No file may keep a trace of the entries up to this index.
	EraseThrough uint64
}

// Host is what the node asks of the program around it. All methods may be called from any goroutine.
type Host interface {
	Log(level int, text string)
	// Fatal says why in the host's log and ends the process.
	Fatal(text string)
	// FatalData is Fatal for stored data that is corrupt or has an unknown format.
	FatalData(text string)

	Facts() Facts
	// CommonBase returns nil unless the cluster is changing to this strategy.
	CommonBase() *Base
	// Report returns what the peers' hosts need to know about this one. The bytes are opaque.
	Report() []byte
	// PeerReport fails if the peer is too old for this cluster, or if either side's data cannot be trusted.
	// isAnswer: this node has dialed the peer at the address that it has for that member.
	PeerReport(node string, report []byte, isAnswer bool) error
	// LogOpened lets the host check that the log has lost no applied entry.
	LogOpened(lastIndex uint64)
	// MayRebuildFrom is true while a checkpoint of this member may replace corrupt tables.
	MayRebuildFrom(node string) bool
	// LogLost reports that the log lacks acknowledged entries, and returns whether the host replaces this member.
	LogLost(cause string) bool
	// MakeRoom frees `bytes` in dir from the node's reserve, and returns the free bytes plus the rest of it.
	MakeRoom(dir string, bytes uint64) uint64
	// SetMembers names the other members.
	SetMembers(nodes []string)
	// SetHeld reports the bytes of the entries that wait in this node's queues.
	SetHeld(bytes uint64)

	// TakeProposals returns frames of waiting proposals, as raftnode.splitProposals reads them.
	TakeProposals() []byte
	// FinishProposal ends a proposal that was not carried out, or not known to be.
	FinishProposal(seq uint64, code int, text string)
	// TakeReads gives the waiting barriers of a level a name; 0: there are none.
	TakeReads(leaderLevel bool) (batch uint64)
	// ReadsReady grants the barriers of a batch as soon as index is applied; false: none is left.
	ReadsReady(batch, index uint64)
	ReadsFailed(batch uint64, code int, text string)
	// ExpireReads refuses barriers whose deadline has passed; returns the batches that are empty.
	ExpireReads() []uint64

	// Apply carries out batches of one term from `first` on; frames as encodeBatch writes them, lent for the call.
	Apply(incarnation, term, first uint64, count int, frames []byte) error
	// AppliedTo says that the state is at index without Apply: a checkpoint was installed, or the
	// log begins there.
	AppliedTo(index uint64)
	Applied() Position
	Durable() Position
	// HasData tells whether anything was ever written to the state.
	HasData() bool
	NowMs() uint64
	// RoleChanged tells role and leader; serves: this node is a leader that may answer reads.
	RoleChanged(role int, leaderID, leaderAdvertise string)

	CanCheckpoint() bool
	CheckpointOpen() (id uint64, at Position, manifest []byte, err error)
	CheckpointRead(id uint64, file string, offset uint64, buffer []byte) (int, error)
	CheckpointClose(id uint64)
	InstallBegin(manifest []byte) (id uint64, err error)
	// InstallWanted tells what is still missing, as JSON; nothing: the host does not say.
	InstallWanted(id uint64) ([]byte, error)
	InstallWrite(id uint64, file string, offset uint64, bytes []byte) error
	InstallCommit(id uint64) error
	// InstallAbort ends an install. With keepsFiles, the next one reuses the files that are complete.
	InstallAbort(id uint64, keepsFiles bool)
}
