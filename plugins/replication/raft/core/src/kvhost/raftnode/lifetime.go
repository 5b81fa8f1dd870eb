package raftnode

import "sync"

// The host may be destroyed as soon as Node.Stop returns. Stop therefore waits for the tasks that
// call the host, and then disconnects the log from the goroutines of libraries, which it cannot join.

// taskGroup counts a node's goroutines and the peer requests in flight.
type taskGroup struct {
	mu       sync.Mutex
	isClosed bool
	tasks    sync.WaitGroup
}

// enter reports whether a task may begin. If so, the caller must call leave.
func (g *taskGroup) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.isClosed {
		g.tasks.Add(1)
	}
	return !g.isClosed
}

func (g *taskGroup) leave() { g.tasks.Done() }

// close rejects further tasks.
func (g *taskGroup) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isClosed = true
}

// wait must follow close.
func (g *taskGroup) wait() { g.tasks.Wait() }

// guardedHost is a Host whose log can be muted.
type guardedHost struct {
	Host
	mu      sync.RWMutex
	isMuted bool
}

func (h *guardedHost) Log(level int, text string) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if !h.isMuted {
		h.Host.Log(level, text)
	}
}

// mute waits for the log lines in flight, and drops all later ones.
func (h *guardedHost) mute() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.isMuted = true
}
