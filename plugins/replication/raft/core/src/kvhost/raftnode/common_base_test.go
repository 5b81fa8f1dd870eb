package raftnode

import (
	"os"
	"strings"
	"testing"
	"time"
)

const testIncarnation = 0xfedcba9876543210

// onBase returns three stopped nodes that hold the same batch. node2 is to lead.
func onBase(t *testing.T) *fakeCluster {
	c := newFakeCluster(t, "node1", "node2", "node3")
	for _, h := range c.hosts {
		h.state, h.kept = []string{"old"}, []string{"old"}
		h.base = &Base{testIncarnation, "node2", c.names}
	}
	c.configure(func(config *Config) { config.Bootstrap = "existing" }, c.names...)
	return c
}

func (c *fakeCluster) configure(change func(*Config), names ...string) {
	for _, name := range names {
		config := c.configs[name]
		change(&config)
		c.configs[name] = config
	}
}

func (c *fakeCluster) continuesBase(name string, installs int) {
	c.t.Helper()
	h := c.hosts[name]
	h.with(func() {
		if h.installs != installs || h.at.Incarnation != testIncarnation || h.state[0] != "old" {
			c.t.Errorf("%s holds %v at %v after %d installs", name, h.state, h.at, h.installs)
		}
	})
}

func TestABaseNeedsNoElectionTimeoutAndNoSnapshot(t *testing.T) {
	c := onBase(t)
	c.configure(func(config *Config) { config.ElectionTimeout = 20 * time.Second }, c.names...)
	c.configure(func(config *Config) { config.ElectionTimeout = time.Hour }, "node2")
	c.start("node2", "node3")
	c.put("node3", "new")
	if leader := c.leader(); leader != "node2" {
		t.Errorf("%s leads", leader)
	}
	c.start("node1")
	c.same(2, c.names...)
	for _, name := range c.names {
		c.continuesBase(name, 0)
		c.says("node1", `"advertise":"http://`+name)
	}
	// A leader that stops does not wait for successors that have gone.
	c.crash("node1")
	c.crash("node3")
	stopped, leader := make(chan struct{}), c.hosts["node2"].node
	go func() { leader.Stop(); close(stopped) }()
	c.eventually("the leader stops", func() bool { return isClosed(stopped) })
}

func TestABaseSurvivesCrashesAndALateLeader(t *testing.T) {
	c := onBase(t)
	// node1 crashes before it has a log, and node3 after that.
	early := &Node{config: c.configs["node1"], host: &guardedHost{Host: c.hosts["node1"]}, base: c.hosts["node1"].base}
	if err := early.adoptBase(); err != nil {
		t.Fatal(err)
	}
	c.start("node3")
	c.crash("node3")
	c.start("node1", "node3")
	c.put("node1", "new")
	c.crash("node1")
	c.crash("node3")
	c.hosts["node1"].base = nil // The offer may end before the state is durable.
	c.start(c.names...)
	c.same(2, c.names...)
	for _, name := range c.names {
		c.continuesBase(name, 0)
	}
}

func TestNodesWithoutTheBaseGetASnapshot(t *testing.T) {
	c := onBase(t)
	c.start(c.names...)
	c.put("node1", "new")
	c.wipe("node3")
	if err := c.tryStart("node3"); err == nil {
		c.says("node3", "lost or replaced")
	} else if codeOf(err) != CodeConfigError {
		t.Fatal(err)
	}
	c.join("node4")
	c.same(2, "node1", "node4")
	c.continuesBase("node4", 1)
}

func TestABaseWaitsForCorrectPeers(t *testing.T) {
	c := onBase(t)
	correct := c.configs["node1"]
	c.configure(func(config *Config) { config.Peers = config.Peers[:1] }, "node1")
	if err := c.tryStart("node1"); err == nil || codeOf(err) != CodeConfigError || !strings.Contains(err.Error(), "node3") {
		t.Fatal(err)
	}
	c.configs["node1"] = correct
	c.start("node1")
	c.crash("node1")
	c.hosts["node1"].base.Incarnation++
	if err := c.tryStart("node1"); err == nil || codeOf(err) != CodeConflict {
		t.Fatalf("with the log of another base: %v", err)
	}
}

func TestTheIdentityOfABaseKeepsItsFormat(t *testing.T) {
	config := Config{ClusterID: "test", NodeID: "node1", DataDir: t.TempDir(), Listen: "node1:10001"}
	n := &Node{config: config, host: &guardedHost{Host: newFakeHost(t, "node1")}, base: &Base{testIncarnation, "node1", []string{"node1"}}}
	if err := n.adoptBase(); err != nil {
		t.Fatal(err)
	}
	written, _ := os.ReadFile(identityPath(config.dir()))
	if fixture, err := os.ReadFile(identityPath("testdata")); err != nil || string(written) != string(fixture) {
		t.Fatalf("%v\n%s", err, written)
	}
	if i, err := readIdentity("testdata", Position{}); err != nil || i.incarnation() != testIncarnation {
		t.Fatal(i, err)
	}
}
