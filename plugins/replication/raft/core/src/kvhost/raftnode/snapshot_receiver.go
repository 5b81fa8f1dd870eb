package raftnode

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/url"
	"time"

	"kvhost/etcd/raft"
	"kvhost/etcd/raftpb"
)

// incoming is the snapshot that this node receives.
type incoming struct {
	offer
	message raftpb.Message
	sender  Member
	life    context.Context
	give    context.CancelFunc // up
	heard   time.Time          // of a piece, or the offer again; guarded by snapshots.mu
}

// serveOffer takes an offer, or says why not; the step to raft comes when the state is installed. An offer
// that was taken already is a question whether this node still lives.
func (s *snapshots) serveOffer(w http.ResponseWriter, r *http.Request) {
	what := &incoming{}
	if !readJSON(w, r, &what.offer) {
		return
	}
	if err := what.message.Unmarshal(what.Message); err != nil || what.message.Type != raftpb.MsgSnap {
		http.Error(w, fmt.Sprintf("invalid snapshot message: %v", err), http.StatusBadRequest)
		return
	}
	s.n.mu.Lock()
	sender, known := s.n.member(what.message.From)
	s.n.mu.Unlock()
	if !known || !s.n.isFrom(r, sender.ID) {
		http.Error(w, "the snapshot offer's sender does not match the member id in the offer", http.StatusUnauthorized)
		return
	}
	what.sender, what.heard = sender, time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := s.receiving; now != nil {
		if now.Transfer == what.Transfer && bytes.Equal(now.Message, what.Message) {
			now.heard = what.heard
			writeJSON(w, struct{}{})
			return
		}
		// One after the other. A sender that has gone makes room for the next.
		if time.Since(now.heard) > stalledAfter && now.message.Term < what.message.Term {
			now.give()
		}
		http.Error(w, "another snapshot is being received", http.StatusConflict)
		return
	}
	if s.backoff.sender == what.message.From && time.Now().Before(s.backoff.until) {
		http.Error(w, s.backoff.why, http.StatusConflict)
		return
	}
	what.life, what.give = context.WithCancel(s.n.life)
	s.receiving = what
	s.n.goRun("snapshot", func() {
		err := s.install(what)
		what.give()
		s.mu.Lock()
		s.receiving = nil
		if err != nil && codeOf(err) == CodeCorruption {
			s.backoff.extend(what.message.From, "the last snapshot from this sender was corrupt", time.Minute)
		}
		if isKeyMissing(err) {
			s.backoff.extend(what.message.From, err.Error(), maxKeyPause)
		}
		s.mu.Unlock()
		s.n.missingKeys.noteInstall(what.message.Snapshot.Metadata.Index, err)
		if err != nil {
			s.n.host.Log(LogError, fmt.Sprintf("the snapshot at index %d was not installed: %v", what.message.Snapshot.Metadata.Index, err))
		}
		s.sayDone(what, err)
	})
	writeJSON(w, struct{}{})
}

func (s *snapshots) install(what *incoming) error {
	if what.Incarnation != s.n.identity.incarnation() {
		return fmt.Errorf("it comes from another cluster with the same cluster_id")
	}
	if s.r.applier.wants(what.message.Snapshot.Metadata.Index) {
		if err := s.fetchAndInstall(what); err != nil {
			return err
		}
	}
	if what.IsRebuild {
		return nil
	}
	what.message.Snapshot.Data = append([]byte(nil), what.Members...)
	s.n.onLoop(s.n.life, func(r *runningRaft) { r.installed = &what.message })
	return nil
}

// showInstalled hands raft the message about a state that is in place. What it tells is committed,
// whoever leads by now: a change of leaders during a long transfer does not waste it.
func (n *Node) showInstalled(r *runningRaft) {
	status := r.node.BasicStatus()
	if r.installed == nil || status.Lead == raft.None && status.Term > r.installed.Term {
		return
	}
	m := *r.installed
	r.installed = nil
	if status.Term > m.Term {
		m.Term, m.From = status.Term, status.Lead
	}
	if m.From != n.raftID {
		n.step(r, m)
	}
}

func (s *snapshots) fetchAndInstall(what *incoming) error {
	begun, meta := time.Now(), what.message.Snapshot.Metadata
	install, err := s.n.host.InstallBegin(what.Manifest)
	if err != nil {
		return err
	}
	s.n.missingKeys.noteInstall(meta.Index, nil)
	files, err := s.wantedFiles(install, what.Manifest)
	var total uint64
	for i := 0; i < len(files) && err == nil; i++ {
		var end uint64
		end, err = s.fetchFile(what, install, files[i].Name, files[i].Offset)
		total += end - files[i].Offset
	}
	if err != nil {
		// The files stay after a failure of the network or the sender, but not of this node's disk.
		var local *Error
		s.n.host.InstallAbort(install, !errors.As(err, &local) || isKeyMissing(err))
		return err
	}
	done, err := s.r.applier.install(meta.Index, meta.Term, func() error { return s.n.host.InstallCommit(install) })
	var known *Error
	if errors.As(err, &known) && known.Code == CodeIOError {
		// The old state goes on, and takes the next snapshot; a host that cannot tell which of the two the
		// disk has refuses all that follows: that will show at the next start.
		if s.spoiled++; s.spoiled == mostSpoiled {
			s.n.host.Fatal(fmt.Sprintf("%d snapshots in a row could not be installed, the last one at index %d: %v", s.spoiled, meta.Index, err))
		}
	}
	if err != nil || !done {
		s.n.host.InstallAbort(install, isKeyMissing(err))
		return err
	}
	s.spoiled = 0
	s.n.mu.Lock()
	s.n.received++
	s.n.mu.Unlock()
	s.n.host.Log(LogInfo, fmt.Sprintf("installed a snapshot at index %d: %s, %d bytes in %v", meta.Index, countText(len(files), "file"), total,
		time.Since(begun).Round(time.Millisecond)))
	return nil
}

type wantedFile struct {
	Name   string `json:"name"`
	Offset uint64 `json:"offset"`
}

// wantedFiles are those of the manifest, without what an earlier attempt has brought.
func (s *snapshots) wantedFiles(install uint64, manifest []byte) ([]wantedFile, error) {
	text, err := s.n.host.InstallWanted(install)
	if err != nil {
		return nil, err
	}
	if text != nil {
		var wanted []wantedFile
		if err := json.Unmarshal(text, &wanted); err != nil {
			return nil, fmt.Errorf("cannot decode the list of files to fetch: %v", err)
		}
		return wanted, nil
	}
	var list struct {
		Files []wantedFile `json:"files"`
	}
	if err := json.Unmarshal(manifest, &list); err != nil {
		return nil, fmt.Errorf("the checkpoint's manifest is not a JSON object with \"files\": %v", err)
	}
	return list.Files, nil
}

// fetchFile goes on at the last good byte when a connection breaks.
func (s *snapshots) fetchFile(what *incoming, install uint64, file string, offset uint64) (end uint64, err error) {
	for retry := 0; retry < transferRetries; retry++ {
		if retry > 0 {
			select {
			case <-what.life.Done():
				return offset, fmt.Errorf("the transfer was cancelled")
			case <-time.After(200 * time.Millisecond):
			}
		}
		before := offset
		var permanent bool
		if offset, permanent, err = s.fetchFrom(what, install, file, offset); err == nil || permanent {
			return offset, err
		}
		if offset > before {
			retry = 0
		}
		s.n.host.Log(LogDebug, fmt.Sprintf("fetching the snapshot file %s failed at byte %d: %v", file, offset, err))
	}
	return offset, fmt.Errorf("fetching %s: %v", file, err)
}

func (s *snapshots) fetchFrom(what *incoming, install uint64, file string, offset uint64) (uint64, bool, error) {
	life, end := context.WithCancel(what.life)
	defer end()
	silence := time.AfterFunc(piecePatience, end)
	defer silence.Stop()
	query := url.Values{"file": {file}, "offset": {fmt.Sprint(offset)}}
	reply, err := s.ask(life, "GET", what, snapshotPath, query)
	if err != nil {
		return offset, false, err
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK {
		words, _ := io.ReadAll(io.LimitReader(reply.Body, 4096))
		return offset, true, fmt.Errorf("%s: %s", reply.Status, bytes.TrimSpace(words))
	}
	buffer := make([]byte, pieceBytes)
	for {
		var head [8]byte
		if _, err := io.ReadFull(reply.Body, head[:]); err != nil {
			return offset, false, err
		}
		size := binary.LittleEndian.Uint32(head[0:])
		if size == 0 {
			return offset, false, nil
		}
		if size > pieceBytes {
			return offset, false, fmt.Errorf("a chunk has a length of %d bytes, but the maximum is %d", size, pieceBytes)
		}
		if _, err := io.ReadFull(reply.Body, buffer[:size]); err != nil {
			return offset, false, err
		}
		if sum := crc32.Checksum(buffer[:size], pieceCRC); sum != binary.LittleEndian.Uint32(head[4:]) {
			return offset, false, fmt.Errorf("the chunk at byte %d has the wrong checksum %08x", offset, sum)
		}
		silence.Stop() // the disk is given its time
		if err := s.n.host.InstallWrite(install, file, offset, buffer[:size]); err != nil {
			return offset, true, err
		}
		offset += uint64(size)
		s.mu.Lock()
		what.heard = time.Now()
		s.mu.Unlock()
		silence.Reset(piecePatience)
	}
}

func (s *snapshots) sayDone(what *incoming, failure error) {
	query := url.Values{"why": {""}, "ok": {"1"}}
	if failure != nil {
		query = url.Values{"why": {failure.Error()}}
	}
	if isKeyMissing(failure) {
		query.Set("key_missing", "1")
	}
	life, end := context.WithTimeout(s.n.life, helloPatience)
	defer end()
	if reply, err := s.ask(life, "POST", what, snapshotDonePath, query); err == nil {
		reply.Body.Close()
	}
}

// ask puts a question about a transfer to its sender.
func (s *snapshots) ask(life context.Context, method string, what *incoming, path string, query url.Values) (*http.Response, error) {
	query.Set("transfer", fmt.Sprint(what.Transfer))
	address := s.n.config.url(s.n.addressOf(what.sender)) + path + "?" + query.Encode()
	request, err := http.NewRequestWithContext(life, method, address, nil)
	if err != nil {
		return nil, err
	}
	s.n.sign(request)
	client, err := s.n.clients.to(what.sender.ID)
	if err != nil {
		return nil, err
	}
	return client.Do(request)
}
