package raftnode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"kvhost/raftlog"

	"go.uber.org/zap"
	"kvhost/etcd/fileutil"
	"kvhost/etcd/raft"
	"kvhost/etcd/raftpb"
)

// What a message, a commit and a round of the loop take at most.
const (
	maxMessageBytes     = 1 << 20
	maxInflightMessages = 16        // that many are read back at once for a follower that returns, between heartbeats
	maxUncommittedBytes = 256 << 20 // they wait on disk, whereas a proposal that raft refuses waits in memory
	maxCommittedBytes   = 4 << 20
	maxLocalBytes       = 64 << 20 // of proposals of this node under way
	maxMessagesARound   = 1024
	receiveQueue        = 4096
)

const corruptLogAdvice = "If the other members have a majority, replace this node with `kvctl cluster replace`. " +
	"Otherwise run `kvctl repair`"

// Node is one member. Made by New, set going by Start, ended by Stop.
type Node struct {
	config Config
	host   *guardedHost
	zap    *zap.Logger
	inbox  *inbox

	identityMu sync.Mutex
	identity   *identity
	raftID     uint64
	base       *Base // as offered at this start

	listener     net.Listener
	listensSince time.Time
	server       *http.Server
	clients      clients
	peerTLS      peerTLS
	syncTimes    syncTimes
	peerFilter   peerFilter

	stopc   chan struct{}
	life    context.Context // ends with stopc
	die     context.CancelFunc
	stopped sync.Once
	running taskGroup

	// Guards what the loop, status and peers' goroutines share.
	mu             sync.Mutex
	formed         bool   // the raft below exists
	refusal        *Error // why this node takes no requests; nil: it does
	isRefusalFinal bool
	isRemoved      bool // for certain
	fault          stateFault
	isRebuilding   bool   // the goroutine of rebuild runs
	logFull        string // why the loop waits; empty: it does not
	stateFull      string // why the applier waits
	reachedAt      string
	raft           *runningRaft
	hellos         map[string]*peerView // by address
	looking        map[string]bool      // the addresses with a hello in flight
	callers        map[string]*peerView // members of a cluster that contact this node while it has none, by node id
	soughtAt       time.Time            // when such a member last asked for raft's messages
	guests         map[uint64]Member
	rivals         map[string]rival // by node id
	confirmed      map[uint64]bool  // the members that have reported since their link came up
	rejected       map[uint64]bool  // the members whose last report the host has refused
	lastProblem    string
	lead           uint64
	role           int
	leads          bool
	term           uint64
	conf           configuration
	progress       map[uint64]raft.Progress // immutable; empty unless this node leads
	leaderMoves    uint64
	sent           uint64
	received       uint64

	leaderCommit leaderCommit // has its own lock
	missingKeys  missingKeys  // has its own lock

	wakec chan struct{} // proposals or reads wait
	moves *moves        // local proposals and reads on their way
}

// runningRaft is what exists from the formation on. Owned by the loop but for what is said otherwise.
type runningRaft struct {
	log       *raftlog.Log // its own locks
	node      *raft.RawNode
	links     *links // its own locks
	recvc     chan raftpb.Message
	callc     chan func() // runs on the loop
	applier   *applier    // its own locks
	snapshots *snapshots  // its own locks
	notices   *commitNotices
	windows   sendWindows
	erasure   erasure

	wholeCommit atomic.Uint64 // commit, or the index before the batch that it divides; any goroutine may read it

	heartbeatReplies map[uint64]raftpb.Message // the newest of each follower in this round
	hasLostEntries   bool                      // raft gets no ticks and no messages any more
	openedAt         uint64                    // the last index when the log was opened
	history          confHistory
	commit           uint64 // the configuration is known up to here
	maxStamp         uint64
	errorc           chan error
	waiters          map[uint64]func(error) // by id of a change of the configuration
	roomSeen         time.Time              // on the log's disk
	beatAt           time.Time              // the last heartbeats beside raft's own
	promotion        uint64                 // id of the change that makes a learner a voter; 0: none is under way
	installed        *raftpb.Message        // a snapshot whose state is in place, to be shown to raft
}

// New checks the configuration and reads the identity; it starts nothing.
func New(configText []byte, host Host) (*Node, error) {
	n := &Node{host: &guardedHost{Host: host}, inbox: newInbox(host), stopc: make(chan struct{}), wakec: make(chan struct{}, 1),
		hellos: map[string]*peerView{}, looking: map[string]bool{}, callers: map[string]*peerView{}, guests: map[uint64]Member{},
		confirmed: map[uint64]bool{}, rejected: map[uint64]bool{}, rivals: map[string]rival{}, role: roleFollower}
	if err := json.Unmarshal(configText, &n.config); err != nil {
		return nil, &Error{CodeInternal, "the configuration passed to the raft core is not valid JSON: " + err.Error()}
	}
	if err := n.config.check(); err != nil {
		return nil, err
	}
	n.zap = newZapLogger(n.host)
	if err := n.ReloadTLS(); err != nil {
		return nil, err
	}
	n.life, n.die = context.WithCancel(context.Background())
	n.moves = newMoves(n)
	n.clients = clients{n: n, all: map[string]*http.Client{}}
	return n, nil
}

// Start listens, looks at the peers once, and begins to take part: at once where this node belongs to
// a cluster already, else as soon as the cluster is formed.
func (n *Node) Start() error {
	if n.base = n.host.CommonBase(); n.base != nil {
		if err := n.adoptBase(); err != nil {
			return err
		}
	}
	if n.host.Facts().IsRejoining {
		n.config.Bootstrap = "existing"
	}
	applied := n.host.Applied()
	if n.host.Facts().IsSeed {
		applied = Position{} // it may still name the cluster that the data came from
	}
	var err error
	if n.identity, err = loadIdentity(&n.config, applied); err != nil {
		return err
	}
	n.raftID = n.identity.raftID()
	n.shareMembers()
	if n.identity.IsRemoved {
		n.isRemoved = true
		n.refuse(removedText)
	}
	if err := n.listen(); err != nil {
		return err
	}
	isBound, err := n.startBound()
	if !isBound {
		err = n.firstLook()
	}
	if err != nil {
		n.Stop()
		return err
	}
	n.goRun("peers", n.watchPeers)
	n.goRun("moves", n.moves.run)
	n.goRun("answers", n.moves.runTells)
	return nil
}

// goRun starts a goroutine whose panic ends the process.
func (n *Node) goRun(name string, run func()) {
	if !n.running.enter() {
		return
	}
	go func() {
		defer n.running.leave()
		defer n.failStop(name)
		run()
	}()
}

func (n *Node) failStop(name string) {
	if cause := recover(); cause != nil {
		// raft knows no other answer to a log that cannot be read.
		if err, ok := cause.(error); ok && errors.Is(err, raftlog.ErrGivenUp) {
			return
		}
		n.host.Fatal(fmt.Sprintf("the raft core panicked in %s: %v\n%s", name, cause, debug.Stack()))
	}
}

// Wake tells that proposals or reads wait at the host.
func (n *Node) Wake() {
	select {
	case n.wakec <- struct{}{}:
	default:
	}
	n.moves.noteBusy()
}

// Stop ends everything; waiting calls are answered.
func (n *Node) Stop() {
	n.stopped.Do(func() {
		n.handOver()
		n.running.close()
		close(n.stopc)
		n.die()
		if n.server != nil {
			n.server.Close()
		}
		n.mu.Lock()
		r := n.raft
		n.mu.Unlock()
		if r != nil {
			r.applier.stop()
			r.log.GiveUp()
		}
		n.running.wait()
		n.inbox.close()
		if r = n.raft; r != nil { // A join may have finished in the meantime.
			r.links.stop()
			r.snapshots.close()
			if err := r.log.Close(); err != nil {
				n.host.Log(LogError, "cannot close the raft log: "+err.Error())
			}
		}
		n.clients.close()
		n.moves.finishAll()
		n.host.mute()
	})
}

// handOver moves the leadership away, so that the others need not find out that this node is gone.
func (n *Node) handOver() {
	n.mu.Lock()
	leads := n.formed && n.refusal == nil && n.role == roleLeader && len(n.conf.conf.Voters) > 1
	n.mu.Unlock()
	if !leads {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*n.config.ElectionTimeout)
	defer cancel()
	if _, _, err := n.transferLeader(ctx, ""); err != nil {
		n.host.Log(LogInfo, "could not transfer leadership: "+err.Error())
	}
}

func (n *Node) isStopping() bool {
	select {
	case <-n.stopc:
		return true
	default:
		return false
	}
}

// startRaft opens or makes the log of a node that belongs to a formation, and starts the loop.
func (n *Node) startRaft() error {
	i := n.identity
	options := raftlog.Options{CacheBytes: n.config.LogCache, RetainBytes: n.config.LogRetention, Logger: n.zap,
		MakeRoom: func(bytes uint64) { n.host.MakeRoom(n.config.dir(), bytes) }}
	if share := n.host.Facts().MemoryBytes / 8; share < options.CacheBytes {
		options.CacheBytes = share
	}
	founded, err := newMembership(i.Members)
	if err != nil {
		return &Error{CodeCorruption, identityPath(n.config.dir()) + ": " + err.Error()}
	}
	if err := n.makeLog(founded, options); err != nil {
		return err
	}
	log, metadata, err := raftlog.Open(n.config.dir(), options)
	if err != nil {
		return failedLog(err)
	}
	if err := i.checkOwns(n.config.dir(), metadata); err != nil {
		log.Close()
		return err
	}
	r, err := n.newRaft(log, founded)
	if err != nil {
		log.Close()
		return err
	}
	n.host.LogOpened(r.openedAt)
	n.mu.Lock()
	n.raft, n.formed = r, true
	if !n.isRefusalFinal {
		n.refusal = nil // what spoke against forming the cluster, or against coming in
	}
	n.mu.Unlock()
	n.goRun("loop", func() { n.loop(r) })
	n.goRun("applier", r.applier.run)
	n.Wake()
	return nil
}

func (i *identity) logMetadata() string {
	return i.ClusterID + "\x00" + i.Formation + "\x00" + raftIDText(i.raftID())
}

func (i *identity) checkOwns(dir string, metadata []byte) error {
	if string(metadata) == i.logMetadata() {
		return nil
	}
	return &Error{CodeCorruption, fmt.Sprintf("the raft log in %s belongs to a different member than the one recorded in %s",
		dir, identityPath(dir))}
}

func missingLog(dir string, i *identity) error {
	return &Error{CodeCorruption, fmt.Sprintf("the raft log in %s is missing, although this node has voted and "+
		"acknowledged writes in cluster %q. %s", dir, i.ClusterID, corruptLogAdvice)}
}

// makeLog makes the log where there is none yet. One that the identity does not know is what a crash left
// of its making: it has promised nothing, and may lack the founder's configuration.
func (n *Node) makeLog(founded membership, options raftlog.Options) error {
	i, dir := n.identity, n.config.dir()
	exists := raftlog.Exists(dir)
	if i.HasLog {
		if !exists {
			return missingLog(dir, i)
		}
		return nil
	}
	if exists {
		if err := raftlog.Remove(dir); err != nil {
			return failedLog(err)
		}
	}
	var first raftpb.Snapshot
	if i.Founder {
		first = raftpb.Snapshot{Data: founded.encode(), Metadata: raftpb.SnapshotMetadata{Index: 1, Term: 1}}
		for id := range founded.Members {
			first.Metadata.ConfState.Voters = append(first.Metadata.ConfState.Voters, id)
		}
	}
	if err := raftlog.Create(dir, []byte(i.logMetadata()), first, options); err != nil {
		return failedLog(err)
	}
	known := *i
	known.HasLog = true
	if err := known.save(dir); err != nil {
		return err
	}
	*i = known
	return nil
}

// failedLog tells damage from what the system refuses: no room, no descriptors, no permission.
func failedLog(err error) error {
	refused := raftlog.SystemError(err)
	switch {
	case refused == syscall.ENOSPC, refused == syscall.EDQUOT:
		return &Error{CodeNoSpace, err.Error() + ". The log is not corrupt: free some disk space, then start the node again"}
	case errors.Is(err, fileutil.ErrLocked), refused != 0 && refused != syscall.ENOENT:
		return &Error{CodeIOError, err.Error() + ". This is an operating system error, not corruption: fix the cause, then " +
			"start the node again"}
	}
	return &Error{CodeCorruption, err.Error() + ". " + corruptLogAdvice}
}

func (n *Node) newRaft(log *raftlog.Log, founded membership) (*runningRaft, error) {
	r := &runningRaft{log: log, recvc: make(chan raftpb.Message, receiveQueue), callc: make(chan func(), 64),
		errorc: make(chan error, 1), waiters: map[uint64]func(error){}, notices: newCommitNotices(), windows: sendWindows{},
		heartbeatReplies: map[uint64]raftpb.Message{}}
	r.openedAt, _ = log.LastIndex()
	hard, conf, _ := log.InitialState()
	snapshot, _ := log.Snapshot()
	at := configuration{index: snapshot.Metadata.Index, conf: conf, members: founded}
	if len(snapshot.Data) > 0 {
		var err error
		if at.members, err = decodeMembership(snapshot.Data); err != nil {
			return nil, &Error{CodeCorruption, err.Error()}
		}
	}
	r.history.add(at)
	r.setCommit(&raftpb.Entry{Index: snapshot.Metadata.Index})
	applied, isFounding, err := firstApplied(n.config.dir(), n.host.Applied(), n.identity, log)
	if err != nil {
		return nil, err
	}
	r.applier = newApplier(n, r, applied, hard.Commit)
	r.snapshots = newSnapshots(n, r)
	n.scanStamps(r)
	r.node, err = raft.NewRawNode(&raft.Config{
		ID: n.raftID, ElectionTick: n.config.electionTicks(), HeartbeatTick: 1, Storage: &storage{Log: log, n: n, r: r},
		Applied: snapshot.Metadata.Index, MaxSizePerMsg: maxMessageBytes, MaxCommittedSizePerReady: maxCommittedBytes,
		MaxUncommittedEntriesSize: maxUncommittedBytes, MaxInflightMsgs: maxInflightMessages,
		CheckQuorum: true, PreVote: true, ReadOnlyOption: raft.ReadOnlySafe, Logger: raftLogger{n.host}})
	if err != nil {
		return nil, &Error{CodeInternal, err.Error()}
	}
	if r.links, err = newLinks(n, r); err != nil {
		return nil, err
	}
	// The host must know the committed membership before it is asked for the time.
	n.confMoved(r, at)
	for r.node.HasReady() && n.handleReady(r, r.node.Ready()) {
	}
	n.shareMembers()
	if isFounding {
		if err := applyFounding(n.host, n.identity); err != nil {
			r.links.stop()
			return nil, err
		}
	}
	n.host.AppliedTo(applied)
	return r, nil
}

// firstApplied returns the index after which the log is to be applied to a state at `at`. If
// isFounding, the caller must first call applyFounding.
func firstApplied(dir string, at Position, i *identity, log *raftlog.Log) (index uint64, isFounding bool, err error) {
	if at.Incarnation == i.incarnation() {
		index = at.Index
	}
	first, _ := log.FirstIndex()
	begin := first - 1
	switch {
	case index >= begin:
		return index, false, nil
	case begin == 1 && i.Founder:
		return begin, true, nil
	}
	return 0, false, &Error{CodeCorruption, fmt.Sprintf("the tables hold writes up to index %d (cluster instance "+
		"%x), but the raft log in %s begins after index %d (cluster instance %x): part of the log is missing, or the "+
		"data was replaced. %s",
		at.Index, at.Incarnation, dir, begin, i.incarnation(), corruptLogAdvice)}
}

// applyFounding makes the bootstrap node's data, whatever ordered it before, the state at index 1.
func applyFounding(host Host, i *identity) error {
	return host.Apply(i.incarnation(), 1, 1, 1, encodeBatch(nil, &ordered{}, 0))
}

// scanStamps finds the newest stamp in the log: what this node stamps as a leader must not go back.
func (n *Node) scanStamps(r *runningRaft) {
	first, _ := r.log.FirstIndex()
	last, _ := r.log.LastIndex()
	for last >= first {
		entries, err := r.log.Entries(last, last+1, 1)
		if err != nil || len(entries) == 0 {
			return
		}
		if h, ok := readHeader(entries[0].Data); ok && entries[0].Type == raftpb.EntryNormal {
			r.maxStamp = h.nowMs
			return
		}
		last--
	}
}

// stamp is the time of the next batch that this node orders: the host's, never going back.
func (n *Node) stamp(r *runningRaft) uint64 {
	if now := n.host.NowMs(); now > r.maxStamp {
		r.maxStamp = now
	}
	return r.maxStamp
}

// updatePeers lets the transport know exactly the members.
func (n *Node) updatePeers(r *runningRaft, members membership) {
	for id, member := range members.Members {
		if id == n.raftID {
			continue
		}
		if err := r.links.keep(id, member.ID, n.addressOf(member)); err != nil {
			n.host.Log(LogError, fmt.Sprintf("%s cannot be reached until this node is restarted: %v", member.ID, err))
		}
	}
	for id := range members.Removed {
		if id != n.raftID {
			r.links.remove(id)
		}
	}
}

// addressOf a member: the local configuration comes before what the cluster agreed on, so that a node
// can move by changing the files.
func (n *Node) addressOf(m Member) string {
	for _, p := range n.config.Peers {
		if p.ID == m.ID {
			return p.Address
		}
	}
	return m.Address
}

// onLoop runs a function on the loop and waits for it; false: the node stops, or is not formed.
func (n *Node) onLoop(ctx context.Context, call func(r *runningRaft)) bool {
	n.mu.Lock()
	r := n.raft
	n.mu.Unlock()
	if r == nil {
		return false
	}
	done := make(chan struct{})
	select {
	case r.callc <- func() { call(r); close(done) }:
	case <-ctx.Done():
		return false
	case <-n.stopc:
		return false
	}
	select {
	case <-done:
		return true
	case <-n.stopc:
		return false
	}
}
