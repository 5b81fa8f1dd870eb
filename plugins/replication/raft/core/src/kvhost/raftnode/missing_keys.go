package raftnode

import (
	"sync"
	"time"
)

// The longest pause between two installs that fail for lack of a key. A reload may add it at any time.
const maxKeyPause = 16 * time.Second

func isKeyMissing(err error) bool { return err != nil && codeOf(err) == CodeKeyMissing }

// missingKeys remembers, for the status, what has failed for lack of an encryption key. Such a failure is
// not corruption, so it starts no rebuild. Any goroutine may call the methods.
type missingKeys struct {
	mu      sync.Mutex // guards the fields below
	apply   string
	install failedInstall
	peers   map[uint64]failedInstall
}

type failedInstall struct {
	why   string // empty: it has not failed
	index uint64 // of the snapshot
}

func (m *missingKeys) applyFailed(why string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.apply = why
}

// noteInstall takes the outcome of a step of an install.
func (m *missingKeys) noteInstall(index uint64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.install = failedInstall{}
	if isKeyMissing(err) {
		m.install = failedInstall{"this node cannot install a snapshot: " + err.Error(), index}
	}
}

// peerAnswered takes the end of a transfer; why is empty unless the peer lacks a key.
func (m *missingKeys) peerAnswered(peer, index uint64, why string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if why == "" {
		delete(m.peers, peer)
		return
	}
	if m.peers == nil {
		m.peers = map[uint64]failedInstall{}
	}
	m.peers[peer] = failedInstall{"it cannot install a snapshot: " + why, index}
}

// ofApply returns why the applier has halted, if it has.
func (m *missingKeys) ofApply() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.apply
}

// ofInstall returns why this node cannot install a snapshot, for as long as it needs that snapshot.
func (m *missingKeys) ofInstall(applied uint64, isCorrupt bool) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if applied >= m.install.index && !isCorrupt {
		return ""
	}
	return m.install.why
}

// ofPeer is ofInstall for a follower whose log matches up to match.
func (m *missingKeys) ofPeer(peer, match uint64) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if failed := m.peers[peer]; match < failed.index {
		return failed.why
	}
	return ""
}
