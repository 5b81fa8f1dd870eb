package raftnode

import (
	"encoding/json"
	"testing"
)

// hasRole reports whether both the node's status and its host have the role.
func (h *fakeHost) hasRole(role int) (has bool) {
	var status nodeStatus
	if err := json.Unmarshal(h.node.Status(), &status); err != nil {
		h.t.Fatal(err)
	}
	h.with(func() { has = h.role == role && status.Role == roleName(role) })
	return has
}

func TestANewMemberIsALearnerUntilItVotes(t *testing.T) {
	c := newFakeCluster(t, "node1")
	c.start("node1")
	c.put("node1", "first")
	snapshots := make(chan struct{})
	c.hosts["node1"].with(func() { c.hosts["node1"].opening = snapshots })
	for name, staysLearner := range map[string]bool{"node2": false, "node3": true} {
		c.prepareJoiner(name)
		c.start(name)
		c.addJoiner(name, staysLearner)
		host := c.hosts[name]
		c.eventually(name+" joins", func() bool { return host.logged("joining cluster") })
		if !host.hasRole(roleLearner) {
			t.Errorf("%s has no data yet, but is not a learner", name)
		}
	}
	close(snapshots)
	c.eventually("node2 is promoted", func() bool { return c.hosts["node2"].hasRole(roleFollower) })
	c.put("node1", "second")
	c.same(2, "node1", "node2", "node3")
	if !c.hosts["node3"].hasRole(roleLearner) {
		t.Error("node3 was added as a learner, but does not report that")
	}
}
