package raftnode

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvhost/raftlog"

	"kvhost/etcd/raftpb"
)

// wipe ends a node and gives it an empty data directory.
func (c *fakeCluster) wipe(name string) {
	c.hosts[name].node.Stop()
	c.hosts[name] = newFakeHost(c.t, name)
	config := c.configs[name]
	config.DataDir = c.t.TempDir()
	c.configs[name] = config
}

func (c *fakeCluster) says(name, words string) {
	c.t.Helper()
	c.eventually(name+" says "+words, func() bool { return strings.Contains(string(c.hosts[name].node.Status()), words) })
}

func TestAFounderThatLostItsDataAndKnowsNoPeersIsRefused(t *testing.T) {
	c := newFakeCluster(t, "node1")
	c.start("node1")
	c.put("node1", "first")
	c.join("node2")
	c.join("node3")
	c.eventually("all are voters", func() bool {
		return !strings.Contains(string(c.hosts["node2"].node.Status()), `"role":"learner"`) &&
			strings.Contains(string(c.hosts["node2"].node.Status()), `"id":"node3"`)
	})
	c.wipe("node1")
	c.start("node1") // its file still says that it is alone
	c.says("node1", "lost or replaced")
	if got := <-c.hosts["node1"].propose("into a second cluster", 5*time.Second); got.code != CodeNoQuorum {
		t.Fatalf("the outcome is %d %q", got.code, got.text)
	}
	c.put("node2", "second")
	c.same(2, "node2", "node3")
}

func TestAFounderThatDiedWhileMakingItsLogLeads(t *testing.T) {
	c := newFakeCluster(t, "node1")
	c.start("node1")
	node := c.hosts["node1"].node
	c.crash("node1")
	// The log is there, its first mark and the note that it is complete are not.
	if err := raftlog.Remove(node.config.dir()); err != nil {
		t.Fatal(err)
	}
	options := raftlog.Options{CacheBytes: 1 << 20, RetainBytes: 1 << 20, Logger: node.zap}
	if err := raftlog.Create(node.config.dir(), []byte(node.identity.logMetadata()), raftpb.Snapshot{}, options); err != nil {
		t.Fatal(err)
	}
	node.identity.HasLog = false
	if err := node.identity.save(node.config.dir()); err != nil {
		t.Fatal(err)
	}
	c.start("node1")
	if got := <-c.hosts["node1"].propose("first", 10*time.Second); got.code != CodeOK {
		t.Fatalf("the outcome is %d %q", got.code, got.text)
	}
}

func TestARefusalEndsWithItsCause(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	c.same(1, c.names...)
	c.hosts["node1"].node.Stop()
	c.hosts["node2"].node.Stop()
	c.wipe("node3")
	c.start("node3") // nobody is there to tell it
	c.hosts["node1"], c.hosts["node2"] = c.hosts["node1"].reborn(), c.hosts["node2"].reborn()
	c.start("node1", "node2")
	c.says("node3", "lost or replaced")
	for _, command := range []string{"remove", "add"} {
		arguments := fmt.Sprintf(`{"id":"node3","address":%q}`, c.configs["node3"].Listen)
		if _, err := c.hosts["node1"].node.Command(command, []byte(arguments), 30*time.Second); err != nil {
			t.Fatalf("%s: %v", command, err)
		}
	}
	c.put("node3", "second")
	c.same(2, c.names...)
}

func TestAFounderThatCouldNotWriteTriesAgain(t *testing.T) {
	c := newFakeCluster(t, "node1", "node2")
	c.start("node1")
	// Its log cannot be made for now: a file stands in the way.
	obstacle := c.configs["node1"].DataDir + "/raft/wal.tmp"
	if err := os.MkdirAll(obstacle+"/0", 0700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("none", obstacle, "tmpfs", 0, "size=4k"); err != nil {
		t.Skip("it needs a mount: " + err.Error())
	}
	mounted := true
	defer func() {
		if mounted {
			_ = syscall.Unmount(obstacle, 0)
		}
	}()
	c.start("node2")
	c.says("node1", "raft log")
	if err := syscall.Unmount(obstacle, 0); err != nil {
		t.Fatal(err)
	}
	mounted = false
	c.put("node1", "first")
	c.put("node2", "second")
	c.same(2, c.names...)
}

func TestWhatTheSystemRefusesIsNotCalledDamage(t *testing.T) {
	for cause, code := range map[error]int{
		syscall.ENOSPC:           CodeNoSpace,
		syscall.EMFILE:           CodeIOError,
		syscall.EACCES:           CodeIOError,
		syscall.ENOENT:           CodeCorruption, // a part of it is gone
		fmt.Errorf("a checksum"): CodeCorruption,
	} {
		err := failedLog(fmt.Errorf("read the raft log: %w", &os.PathError{Op: "open", Path: "x.wal", Err: cause}))
		if known, ok := err.(*Error); !ok || known.Code != code {
			t.Errorf("%v: %#v, expected code %d", cause, err, code)
		}
	}
}
