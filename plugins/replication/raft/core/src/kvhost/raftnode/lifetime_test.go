package raftnode

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"
)

// pausedHost blocks in AppliedTo, which a joining node calls after it has opened its log.
type pausedHost struct {
	*fakeHost
	once            sync.Once
	entered, resume chan struct{}
}

func (h *pausedHost) AppliedTo(index uint64) {
	h.once.Do(func() { close(h.entered) })
	<-h.resume
	h.fakeHost.AppliedTo(index)
}

// prepareJoiner configures a node that waits to be added by node1.
func (c *fakeCluster) prepareJoiner(name string) {
	config := c.config(name, testAddress())
	config.Bootstrap, config.Peers = "existing", []Peer{{"node1", c.configs["node1"].Listen}}
	c.configs[name], c.hosts[name] = config, newFakeHost(c.t, name)
}

func (c *fakeCluster) addJoiner(name string, staysLearner bool) {
	c.t.Helper()
	arguments := fmt.Sprintf(`{"id":%q,"address":%q,"learner":%v}`, name, c.configs[name].Listen, staysLearner)
	if _, err := c.hosts["node1"].node.Command("add", []byte(arguments), 30*time.Second); err != nil {
		c.t.Fatal(err)
	}
}

func TestStopWaitsForAJoinInFlight(t *testing.T) {
	c := newFakeCluster(t, "node1")
	c.start("node1")
	c.put("node1", "first")
	c.prepareJoiner("node2")
	host := &pausedHost{fakeHost: c.hosts["node2"], entered: make(chan struct{}), resume: make(chan struct{})}
	text, _ := json.Marshal(c.configs["node2"])
	node, err := New(text, host)
	if err == nil {
		host.node, err = node, node.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	c.addJoiner("node2", false)
	c.eventually("the join begins", func() bool { return isClosed(host.entered) })

	stopped := make(chan struct{})
	go func() { node.Stop(); close(stopped) }()
	c.eventually("the stop begins", node.isStopping)
	time.Sleep(200 * time.Millisecond)
	if isClosed(stopped) {
		t.Error("Stop returned while a request was still calling the host")
	}
	close(host.resume)
	c.crash("node2")
	c.start("node2") // This fails if the log is still locked.
	c.same(1, "node1", "node2")
}

func TestLibrariesCannotLogAfterStop(t *testing.T) {
	c := newFakeCluster(t, "node1")
	c.start("node1")
	host := c.hosts["node1"]
	host.node.zap.Warn("before the stop")
	host.node.Stop()
	host.node.zap.Warn("after the stop")
	host.node.server.ErrorLog.Print("after the stop")
	if !host.logged("before the stop") || host.logged("after the stop") {
		t.Error("the host must receive log lines until Stop returns, and none later")
	}
}
