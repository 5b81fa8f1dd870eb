package raftnode

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func (c *fakeCluster) view(name string) (view nodeStatus) {
	if err := json.Unmarshal(c.hosts[name].node.View(), &view); err != nil {
		c.t.Fatal(err)
	}
	return view
}

func (c *fakeCluster) hasOnDisk(name, text string) (found bool) {
	err := filepath.WalkDir(c.configs[name].DataDir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			var data []byte
			data, err = os.ReadFile(path)
			found = found || bytes.Contains(data, []byte(text))
		}
		return err
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return found
}

// eraseApplied plays a host that asks for the erasure of everything that it has applied.
func (c *fakeCluster) eraseApplied(name string) uint64 {
	h := c.hosts[name]
	h.flush()
	index := h.Durable().Index
	h.with(func() { h.eraseThrough = index })
	c.eventually(name+" confirms the erasure", func() bool {
		h.flush()
		return c.view(name).ErasedThrough == index
	})
	return index
}

func TestAnIdleClusterErasesItsLogs(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "plain text")
	c.same(1, c.names...)
	erased, received := map[string]uint64{}, map[string]uint64{}
	for _, name := range c.names {
		received[name] = c.view(name).SnapshotsReceived // Joining takes one.
		if !c.hasOnDisk(name, "plain text") {
			t.Fatalf("the search does not find the batch on %s", name)
		}
		erased[name] = c.eraseApplied(name)
		if c.hasOnDisk(name, "plain text") || c.hosts[name].logged("plain text") {
			t.Fatalf("%s has kept the batch", name)
		}
	}
	c.put("node1", "cipher text")
	c.same(2, c.names...)
	follower := c.other(c.leader())
	c.hosts[follower].flush()
	c.crash(follower)
	c.start(follower)
	c.put(follower, "last")
	received[follower] = 0
	c.same(3, c.names...)
	time.Sleep(2 * erasurePause)
	if view := c.view(follower); view.ErasedThrough != erased[follower] || !c.hasOnDisk(follower, "cipher text") {
		t.Fatalf("the restart has repeated the erasure: %+v", view)
	}
	for _, name := range c.names {
		if view := c.view(name); view.SnapshotsReceived != received[name] {
			t.Fatalf("%s needed a snapshot", name)
		}
	}
}

func TestAFollowerDelaysAnErasureOnlyBriefly(t *testing.T) {
	var e erasure
	begun := time.Now()
	for _, step := range []struct{ second, limit, streamed, expected uint64 }{
		{0, 100, 90, 90}, {4, 120, 95, 95}, {5, 130, 96, 100}, {10, 140, 97, 130}, {11, 140, 200, 140}} {
		if got := e.keepFrom(step.limit, step.streamed, begun.Add(time.Duration(step.second)*time.Second)); got != step.expected {
			t.Fatalf("the log is cut at %d in %+v", got, step)
		}
	}
}

func (c *fakeCluster) problemOf(peer, at string) string {
	for _, p := range c.view(at).Peers {
		if p.ID == peer {
			return p.Problem
		}
	}
	return ""
}

func (c *fakeCluster) awaitKeyFailures(name string, count int) {
	h := c.hosts[name]
	c.eventually(name+" fails for lack of a key", func() (hasFailed bool) {
		h.with(func() { hasFailed = h.keyFailures >= count })
		return hasFailed
	})
	for _, name := range c.names {
		if view := c.view(name); view.Corruption != "" {
			c.t.Fatalf("%s reports corruption: %s", name, view.Corruption)
		}
	}
}

func TestASnapshotWaitsForAMissingKey(t *testing.T) {
	for _, method := range []string{"CheckpointOpen", "InstallBegin", "InstallCommit"} {
		method := method
		t.Run(method, func(t *testing.T) {
			c := threeNodes(t)
			lagging := c.other(c.leader())
			c.crash(lagging)
			leader := c.leader()
			c.put(leader, "plain text")
			c.same(1, leader, c.other(leader, lagging))
			c.eraseApplied(leader)
			keyless := lagging
			if method == "CheckpointOpen" {
				keyless = leader
			}
			h := c.hosts[keyless]
			h.with(func() { h.lacksKeyIn = method })
			c.start(lagging)
			c.awaitKeyFailures(keyless, 2)
			if keyless == lagging {
				c.eventually("both sides name the key", func() bool {
					return strings.Contains(c.view(lagging).Obstacle, "key 00ab") && strings.Contains(c.problemOf(lagging, leader), "key 00ab")
				})
			}
			h.with(func() {
				h.lacksKeyIn = ""
				for _, keepsFiles := range h.aborts {
					if !keepsFiles {
						t.Error("the received files were removed")
					}
				}
			})
			c.same(1, c.names...)
			c.eventually("neither side names the key", func() bool {
				return c.view(lagging).Obstacle == "" && c.problemOf(lagging, leader) == ""
			})
		})
	}
}

func TestARejectedPeerResumesOnceItsKeyIsAdded(t *testing.T) {
	c := threeNodes(t)
	leader := c.leader()
	follower := c.other(leader)
	h := c.hosts[follower]
	h.with(func() { h.lacksKeyIn = "PeerReport" })
	c.eventually("both sides name the key", func() bool {
		return strings.Contains(c.problemOf(leader, follower), "key 00ab") && strings.Contains(c.problemOf(follower, leader), "key 00ab")
	})
	c.put(leader, "cipher text")
	c.awaitKeyFailures(follower, 8)
	if len(h.batches()) != 0 {
		t.Fatal("the follower took entries from a rejected leader")
	}
	h.with(func() { h.lacksKeyIn = "" })
	c.same(1, c.names...)
}

func TestABatchWithAMissingKeyIsNotCorruption(t *testing.T) {
	c := threeNodes(t)
	leader := c.leader()
	follower := c.other(leader)
	h := c.hosts[follower]
	h.with(func() { h.lacksKeyIn, h.begun = "Apply", 0 })
	c.put(leader, "cipher text")
	c.eventually("the follower names the key", func() bool { return strings.Contains(c.view(follower).Obstacle, "key 00ab") })
	c.awaitKeyFailures(follower, 1)
	h.node.Stop()
	if err := Replay(c.configs[follower].DataDir, h); !isKeyMissing(err) {
		t.Fatalf("the replay returned %v", err)
	}
	if h.begun != 0 || h.logged("cipher text") {
		t.Fatal("the follower has begun a rebuild, or logged the batch")
	}
	c.crash(follower)
	c.start(follower)
	c.same(1, c.names...)
}
