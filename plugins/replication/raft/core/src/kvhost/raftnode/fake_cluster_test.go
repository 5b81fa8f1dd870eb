package raftnode

import (
	"encoding/json"
	"fmt"
	"sort"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// fakeCluster is some nodes of one process, each on a loopback address of its own.
type fakeCluster struct {
	t       *testing.T
	names   []string
	hosts   map[string]*fakeHost
	configs map[string]Config
}

var nextLoopback int64

// testAddress is free: no other test of this machine uses this corner of the loopback network.
func testAddress() string {
	number := atomic.AddInt64(&nextLoopback, 1)
	pid := uint64(processID())
	return fmt.Sprintf("127.%d.%d.%d:7400", 100+(pid>>8)%100, pid&0xff, 1+number)
}

func newFakeCluster(t *testing.T, names ...string) *fakeCluster {
	c := &fakeCluster{t: t, names: names, hosts: map[string]*fakeHost{}, configs: map[string]Config{}}
	addresses := map[string]string{}
	for _, name := range names {
		addresses[name] = testAddress()
	}
	for _, name := range names {
		config := c.config(name, addresses[name])
		for _, other := range names {
			if other != name {
				config.Peers = append(config.Peers, Peer{other, addresses[other]})
			}
		}
		c.configs[name] = config
		c.hosts[name] = newFakeHost(t, name)
	}
	t.Cleanup(func() {
		for _, h := range c.hosts {
			if h.node != nil {
				h.node.Stop()
			}
		}
		if t.Failed() {
			for name, h := range c.hosts {
				h.mu.Lock()
				for _, line := range h.lines {
					t.Logf("%s: %s", name, line)
				}
				h.mu.Unlock()
			}
		}
	})
	return c
}

func (c *fakeCluster) config(name, address string) Config {
	return Config{NodeID: name, DataDir: c.t.TempDir(), ClusterID: "test", Listen: address, Advertise: "http://" + name,
		Bootstrap: "new", HeartbeatInterval: 50 * time.Millisecond, ElectionTimeout: 500 * time.Millisecond,
		LogRetention: 1 << 20, LogCache: 1 << 20}
}

func (c *fakeCluster) start(names ...string) {
	c.t.Helper()
	for _, name := range names {
		if err := c.tryStart(name); err != nil {
			c.t.Fatalf("start %s: %v", name, err)
		}
	}
}

func (c *fakeCluster) tryStart(name string) error {
	h := c.hosts[name]
	text, _ := json.Marshal(c.configs[name])
	node, err := New(text, h)
	if err != nil {
		return err
	}
	h.node = node
	return node.Start()
}

// crash stops a node; what was not durable in its state is lost.
func (c *fakeCluster) crash(name string) {
	c.hosts[name].node.Stop()
	c.hosts[name] = c.hosts[name].reborn()
}

func (c *fakeCluster) eventually(what string, is func() bool) {
	c.t.Helper()
	for end := time.Now().Add(60 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if is() {
			return
		}
	}
	c.t.Fatalf("it did not happen: %s", what)
}

// ready waits until the nodes take part.
func (c *fakeCluster) ready(names ...string) {
	c.t.Helper()
	for _, name := range names {
		h := c.hosts[name]
		c.eventually(name+" takes part", func() bool { return (<-h.read(false)).code == CodeOK })
	}
}

// put proposes until it is done; the batch may then be there more than once.
func (c *fakeCluster) put(name, batch string) {
	c.t.Helper()
	var last outcome
	for end := time.Now().Add(60 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if last = <-c.hosts[name].propose(batch, 10*time.Second); last.code == CodeOK {
			return
		}
	}
	c.t.Fatalf("%s does not take %.40q: %d %s", name, batch, last.code, last.text)
}

func (c *fakeCluster) leader() string {
	c.t.Helper()
	found := ""
	c.eventually("a leader", func() bool {
		for name, h := range c.hosts {
			h.mu.Lock()
			leads := h.role == roleLeader && h.node != nil && !h.node.isStopping()
			h.mu.Unlock()
			if leads {
				found = name
				return true
			}
		}
		return false
	})
	return found
}

func (c *fakeCluster) other(not ...string) string {
	all := append([]string(nil), c.names...)
	sort.Strings(all)
next:
	for _, name := range all {
		for _, n := range not {
			if n == name {
				continue next
			}
		}
		return name
	}
	c.t.Fatal("no other node")
	return ""
}

// same waits until all nodes have the same batches, this many at least.
func (c *fakeCluster) same(atLeast int, names ...string) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("equal states of %v with %d batches", names, atLeast), func() bool {
		first := c.hosts[names[0]].batches()
		if len(first) < atLeast {
			return false
		}
		for _, name := range names[1:] {
			if strings.Join(c.hosts[name].batches(), "\n") != strings.Join(first, "\n") {
				return false
			}
		}
		return true
	})
}
