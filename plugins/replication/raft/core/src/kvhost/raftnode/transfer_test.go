package raftnode

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// Raft ignores the request to take over until the member has applied its own promotion.
func TestAMemberThatAppliesItsPromotionLateTakesOver(t *testing.T) {
	c := threeNodes(t)
	config := c.config("node4", testAddress())
	config.Bootstrap = "existing"
	config.Peers = []Peer{{"node1", c.configs["node1"].Listen}}
	joiner, thaw := newFakeHost(t, "node4"), make(chan struct{})
	joiner.frozen = thaw
	c.configs["node4"], c.hosts["node4"] = config, joiner
	c.start("node4")
	first := c.hosts["node1"]
	done := make(chan error, 1)
	go func() {
		_, err := first.node.Command("add", []byte(fmt.Sprintf(`{"id":"node4","address":%q}`, config.Listen)), time.Minute)
		done <- err
	}()
	// These writes come between the addition and the promotion, and hold up the new member.
	c.eventually("node4 is a voter", func() bool {
		c.put("node1", "meanwhile")
		status := string(c.hosts[c.leader()].node.Status())
		return strings.Contains(status, `"id":"node4"`) && !strings.Contains(status, `"role":"learner"`)
	})
	if err := <-done; err != nil {
		t.Error(err)
	}
	go func() {
		_, err := c.hosts[c.leader()].node.Command("transfer-leader", []byte(`{"node":"node4"}`), time.Minute)
		done <- err
	}()
	c.eventually("node4 has ignored the request", func() bool {
		joiner.mu.Lock()
		defer joiner.mu.Unlock()
		return len(done) > 0 || strings.Contains(strings.Join(joiner.lines, "\n"), "not promotable")
	})
	close(thaw)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}
