package raftnode

import (
	"testing"
	"time"
)

func TestAnUnsentWriteIsRefusedBeforeItsCallerGivesUp(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	host := c.hosts[c.leader()]
	for _, other := range c.hosts {
		if other != host {
			other.node.Stop()
		}
	}
	c.eventually("the leader steps down", func() bool {
		host.mu.Lock()
		defer host.mu.Unlock()
		return host.role != roleLeader
	})
	done := host.propose("second", time.Hour)
	m := host.node.moves
	var deadline time.Time
	c.eventually("the write waits", func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		for _, p := range m.waiting {
			deadline = p.deadline
		}
		return !deadline.IsZero()
	})
	if m.expire(deadline.Add(-time.Second)); len(done) != 0 {
		t.Fatal("the write did not wait for a leader")
	}
	if m.expire(deadline.Add(-200 * time.Millisecond)); len(done) == 0 {
		t.Fatal("the write is still waiting")
	}
	if got := <-done; got.code != CodeNoQuorum {
		t.Fatalf("the outcome is %d %q", got.code, got.text)
	}
}
