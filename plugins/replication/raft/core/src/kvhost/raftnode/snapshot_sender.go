package raftnode

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net/http"
	"strconv"
	"sync"
	"time"

	"kvhost/etcd/raft"
	"kvhost/etcd/raftpb"
)

// transfer is a checkpoint that a receiver is fetching.
type transfer struct {
	to         uint64
	checkpoint uint64
	index      uint64
	isRebuild  bool
	used       time.Time
	readMu     sync.Mutex
	isClosed   bool
}

// follower has a snapshot and lacks what was written meanwhile.
type follower struct {
	match uint64
	moved time.Time
}

// send is called by the loop with raft's message, whose content is only a mark.
func (s *snapshots) send(m raftpb.Message) { s.start(m, false) }

// start begins a transfer, unless the receiver has one already.
func (s *snapshots) start(m raftpb.Message, isRebuild bool) {
	s.mu.Lock()
	busy := s.transfers[m.To] != nil
	if !busy {
		s.transfers[m.To] = &transfer{to: m.To, isRebuild: isRebuild, used: time.Now()}
	}
	s.mu.Unlock()
	if busy {
		return
	}
	s.n.goRun("snapshot", func() {
		if err := s.offer(m); err != nil {
			s.finish(m.To, false, err.Error())
		}
	})
}

func (s *snapshots) offer(m raftpb.Message) error {
	if !s.n.confirm(m.To) {
		return fmt.Errorf("the member does not answer, or runs a version of kvhost that is too old for this cluster")
	}
	if s.n.stateFault().isCorrupt() {
		return errCorruptState
	}
	if !s.n.host.CanCheckpoint() {
		return fmt.Errorf("the state machine does not support checkpoints")
	}
	id, at, manifest, err := s.n.host.CheckpointOpen()
	if err != nil && codeOf(err) == CodeCorruption {
		s.n.noteFault(s.r, stateFault{cause: err.Error()})
		return errCorruptState
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	t := s.transfers[m.To]
	if t == nil { // given up in the meantime
		s.mu.Unlock()
		s.n.host.CheckpointClose(id)
		return nil
	}
	t.checkpoint, t.index, t.used = id, at.Index, time.Now()
	s.mu.Unlock()
	if at.Incarnation != s.n.identity.incarnation() {
		return fmt.Errorf("the checkpoint comes from another cluster with the same cluster_id")
	}
	conf, err := s.configurationAt(at.Index)
	if err != nil {
		return err
	}
	member, known := conf.members.Members[m.To]
	if !known {
		return fmt.Errorf("the snapshot predates the receiving node's membership")
	}
	m.Snapshot = raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{Index: at.Index, Term: at.Term, ConfState: conf.conf}}
	text, err := m.Marshal()
	if err != nil {
		return err
	}
	what := offer{Message: text, Members: conf.members.encode(), Transfer: id, Incarnation: at.Incarnation, Manifest: manifest,
		IsRebuild: t.isRebuild}
	if err := s.present(m.To, member, at.Index, what); err != nil {
		return err
	}
	s.remind(t, member, what)
	return nil
}

// configurationAt waits until the loop knows the configuration as of an index that is applied.
func (s *snapshots) configurationAt(index uint64) (conf configuration, err error) {
	for isKnown := false; !isKnown; {
		if !s.n.onLoop(s.n.life, func(r *runningRaft) { conf, isKnown = r.history.at(index), r.commit >= index }) {
			return conf, raft.ErrStopped
		}
		if !isKnown {
			time.Sleep(time.Millisecond)
		}
	}
	return conf, nil
}

// present says what is on offer until the receiver takes it, or needs it no more.
func (s *snapshots) present(to uint64, member Member, index uint64, what offer) error {
	s.n.host.Log(LogInfo, fmt.Sprintf("offering a snapshot at index %d to %s", index, member.ID))
	for begun := time.Now(); ; {
		var taken struct{}
		err := s.n.post(member.ID, s.n.addressOf(member), snapshotOfferPath, what, &taken, helloPatience)
		if err == nil || time.Since(begun) > transferPatience {
			return err
		}
		if !what.IsRebuild && !s.isWanted(to) {
			return fmt.Errorf("the snapshot is no longer needed")
		}
		select {
		case <-s.n.stopc:
			return raft.ErrStopped
		case <-time.After(retryPause):
		}
	}
}

// remind says again what is on offer while the receiver fetches nothing: one that was killed knows nothing
// of it, and goes on with what it has of the files. One that looks through them, or puts the state in place,
// says that it lives. Returns when the transfer is over.
func (s *snapshots) remind(t *transfer, member Member, what offer) {
	s.markUsed(t)
	for {
		select {
		case <-s.n.stopc:
			return
		case <-time.After(retryPause):
		}
		s.mu.Lock()
		isOver, isSilent := s.transfers[t.to] != t, time.Since(t.used) > stalledAfter
		s.mu.Unlock()
		if isOver {
			return
		}
		if isSilent && (t.isRebuild || s.isWanted(t.to)) {
			var taken struct{}
			if s.n.post(member.ID, s.n.addressOf(member), snapshotOfferPath, what, &taken, helloPatience) == nil {
				s.markUsed(t)
			}
		}
	}
}

func (s *snapshots) markUsed(t *transfer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.used = time.Now()
}

// isWanted tells whether this node leads and the member still waits for a snapshot.
func (s *snapshots) isWanted(to uint64) (wanted bool) {
	s.n.onLoop(s.n.life, func(r *runningRaft) {
		if r.node.BasicStatus().RaftState != raft.StateLeader {
			return
		}
		r.node.WithProgress(func(id uint64, _ raft.ProgressType, pr raft.Progress) {
			wanted = wanted || id == to && pr.State == raft.StateSnapshot
		})
	})
	return wanted
}

// keepFrom is the index that the log must reach back to, so that receivers can go on from it.
func (s *snapshots) keepFrom(index uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.transfers {
		if t.checkpoint == 0 {
			return 0
		}
		if t.index < index {
			index = t.index
		}
	}
	// Else whoever fetched for long would find the log cut again, and fetch for ever.
	for _, f := range s.catching {
		if f.match < index {
			index = f.match
		}
	}
	return index
}

// watchCatching forgets followers that have caught up, or do not move. Called by the loop.
func (s *snapshots) watchCatching() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.catching) == 0 {
		return
	}
	last, _ := s.r.log.LastIndex()
	s.r.node.WithProgress(func(id uint64, _ raft.ProgressType, pr raft.Progress) {
		if f := s.catching[id]; f != nil && pr.Match > f.match {
			f.match, f.moved = pr.Match, time.Now()
		}
	})
	for id, f := range s.catching {
		if f.match+promotionLag >= last || time.Since(f.moved) > transferPatience {
			delete(s.catching, id)
		}
	}
}

// finish ends a transfer and tells raft.
func (s *snapshots) finish(to uint64, ok bool, why string) {
	s.mu.Lock()
	t := s.transfers[to]
	delete(s.transfers, to)
	if t != nil && ok {
		s.catching[to] = &follower{t.index, time.Now()}
	}
	isRepeated := s.failures[to] == why
	s.failures[to] = why
	s.mu.Unlock()
	if t == nil {
		return
	}
	s.closeTransfer(t)
	status := raft.SnapshotFinish
	if !ok {
		status = raft.SnapshotFailure
		if !isRepeated {
			s.n.host.Log(LogWarning, fmt.Sprintf("sending a snapshot to member %016x failed: %s", to, why))
		}
	} else {
		s.n.mu.Lock()
		s.n.sent++
		s.n.mu.Unlock()
	}
	report := func() {
		select {
		case s.r.callc <- func() { s.r.node.ReportSnapshot(to, status) }:
		case <-s.n.stopc:
		}
	}
	if ok {
		report()
	} else { // raft offers another as soon as it hears of the failure
		time.AfterFunc(retryPause, report)
	}
}

func (s *snapshots) closeTransfer(t *transfer) {
	t.readMu.Lock()
	defer t.readMu.Unlock()
	if t.checkpoint != 0 && !t.isClosed {
		s.n.host.CheckpointClose(t.checkpoint)
	}
	t.isClosed = true
}

// tick gives up receivers that have gone.
func (s *snapshots) tick() {
	s.watchCatching()
	var gone []uint64
	s.mu.Lock()
	for to, t := range s.transfers {
		if t.checkpoint != 0 && time.Since(t.used) > transferPatience {
			gone = append(gone, to)
		}
	}
	s.mu.Unlock()
	for _, to := range gone {
		to := to
		s.n.goRun("snapshot", func() { s.finish(to, false, "the receiving node did not respond for "+transferPatience.String()) })
	}
}

func (s *snapshots) close() {
	s.mu.Lock()
	left := s.transfers
	s.transfers = map[uint64]*transfer{}
	s.mu.Unlock()
	for _, t := range left {
		s.closeTransfer(t)
	}
}

func (s *snapshots) find(r *http.Request) (*transfer, error) {
	id, err := strconv.ParseUint(r.URL.Query().Get("transfer"), 10, 64)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.transfers {
		if t.checkpoint == id && id != 0 {
			t.used = time.Now()
			return t, nil
		}
	}
	return nil, fmt.Errorf("transfer %d is not in progress", id)
}

// serveFile answers with pieces from an offset on: length, checksum, bytes; a length of 0 ends the file.
func (s *snapshots) serveFile(w http.ResponseWriter, r *http.Request) {
	t, err := s.find(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	offset, err := strconv.ParseUint(r.URL.Query().Get("offset"), 10, 64)
	if err != nil {
		http.Error(w, "offset: "+err.Error(), http.StatusBadRequest)
		return
	}
	file := r.URL.Query().Get("file")
	buffer := make([]byte, s.piece)
	for sent := false; ; sent = true {
		count, err := s.readPiece(t, file, offset, buffer)
		if err != nil {
			if !sent {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			panic(http.ErrAbortHandler) // the receiver sees a broken connection and asks again
		}
		var head [8]byte
		binary.LittleEndian.PutUint32(head[0:], uint32(count))
		binary.LittleEndian.PutUint32(head[4:], crc32.Checksum(buffer[:count], pieceCRC))
		if count > 0 {
			if err := s.limiter.WaitN(r.Context(), count); err != nil {
				return
			}
		}
		if _, err := w.Write(head[:]); err != nil {
			return
		}
		if _, err := w.Write(buffer[:count]); err != nil || count == 0 {
			return
		}
		offset += uint64(count)
	}
}

func (s *snapshots) readPiece(t *transfer, file string, offset uint64, buffer []byte) (int, error) {
	t.readMu.Lock()
	defer t.readMu.Unlock()
	if t.isClosed {
		return 0, fmt.Errorf("the transfer was cancelled")
	}
	s.markUsed(t)
	return s.n.host.CheckpointRead(t.checkpoint, file, offset, buffer)
}

func (s *snapshots) serveDone(w http.ResponseWriter, r *http.Request) {
	t, err := s.find(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	problem := ""
	if r.URL.Query().Get("key_missing") == "1" {
		problem = r.URL.Query().Get("why")
	}
	s.n.missingKeys.peerAnswered(t.to, t.index, problem)
	s.finish(t.to, r.URL.Query().Get("ok") == "1", r.URL.Query().Get("why"))
	w.WriteHeader(http.StatusNoContent)
}
