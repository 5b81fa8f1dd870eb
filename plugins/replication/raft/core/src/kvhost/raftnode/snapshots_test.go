package raftnode

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestALaggingNodeTakesASnapshot(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	lagging := c.other(c.leader())
	laggingID := c.hosts[lagging].node.raftID
	c.crash(lagging)
	alive := []string{c.leader(), c.other(c.leader(), lagging)}
	// The leader offers a snapshot to a node that it heard recently, and keeps its log for that offer.
	c.eventually("the leader takes "+lagging+" for inactive", func() (isInactive bool) {
		leader := c.hosts[c.leader()].node
		leader.onLoop(leader.life, func(r *runningRaft) {
			progress, isLeader := r.node.Status().Progress[laggingID]
			isInactive = isLeader && !progress.RecentActive
		})
		return isInactive
	})
	filler := strings.Repeat("x", 50_000)
	for i := 0; i < 100; i++ {
		c.put(alive[0], fmt.Sprint(i, filler))
		if i%10 != 0 {
			continue
		}
		// A log is cut at an older mark, so there must be several, however late a node ticks.
		for _, name := range alive {
			name := name
			c.eventually("the log of "+name+" has a new mark", func() bool {
				c.hosts[name].flush()
				return c.hosts[name].node.raft.log.BytesSinceMark() < 1<<17
			})
		}
	}
	for _, name := range alive {
		name := name
		c.eventually("the log of "+name+" is cut", func() bool {
			// Again and again: a node may apply the last batches long after they were answered.
			c.hosts[name].flush()
			first, _ := c.hosts[name].node.raft.log.FirstIndex()
			return first > 20
		})
		c.hosts[name].breakAfter = 20 // a connection breaks once
	}
	c.start(lagging)
	c.same(101, c.names...)
	h := c.hosts[lagging]
	h.mu.Lock()
	installs := h.installs
	h.mu.Unlock()
	if installs == 0 {
		t.Fatal("no snapshot was installed")
	}
	c.put(lagging, "last")
	c.crash(lagging)
	c.start(lagging)
	c.put(lagging, "very last")
	c.same(103, c.names...)
}

// join starts another node and adds it.
func (c *fakeCluster) join(name string) {
	c.t.Helper()
	config := c.config(name, testAddress())
	config.Bootstrap = "existing"
	for _, other := range c.names {
		config.Peers = append(config.Peers, Peer{other, c.configs[other].Listen})
	}
	c.configs[name], c.hosts[name] = config, newFakeHost(c.t, name)
	c.start(name)
	if _, err := c.hosts[c.leader()].node.Command("add", []byte(fmt.Sprintf(`{"id":%q,"address":%q}`, name, config.Listen)),
		30*time.Second); err != nil {
		c.t.Fatal(err)
	}
	c.names = append(c.names, name)
}

// joining adds node4, whose snapshot the leader offers and then does not send until it is told to.
func (c *fakeCluster) joining() (leader string, speak func()) {
	c.t.Helper()
	leader = c.leader()
	h, silent := c.hosts[leader], make(chan struct{})
	setSilent := func(to chan struct{}) {
		h.mu.Lock()
		h.silent = to
		h.mu.Unlock()
	}
	var once sync.Once
	speak = func() {
		once.Do(func() {
			setSilent(nil)
			close(silent)
		})
	}
	c.t.Cleanup(speak)
	setSilent(silent)
	c.join("node4")
	c.eventually("a snapshot is under way", func() bool {
		node := c.hosts["node4"].node
		node.mu.Lock()
		r := node.raft
		node.mu.Unlock()
		if r == nil {
			return false
		}
		r.snapshots.mu.Lock()
		defer r.snapshots.mu.Unlock()
		return r.snapshots.receiving != nil
	})
	return leader, speak
}

func TestASnapshotKnowsTheMembersOfItsIndex(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	leader := c.leader()
	opening := make(chan struct{})
	c.hosts[leader].mu.Lock()
	c.hosts[leader].opening = opening
	c.hosts[leader].mu.Unlock()
	c.join("node4")
	// Between raft's wish for a snapshot and its making a member leaves.
	gone := c.other(leader, "node4")
	time.Sleep(300 * time.Millisecond)
	if _, err := c.hosts[leader].node.Command("remove", []byte(`{"id":"`+gone+`"}`), 30*time.Second); err != nil {
		t.Fatal(err)
	}
	c.put(leader, "second")
	close(opening)
	c.same(2, leader, "node4")
	joined := c.hosts["node4"].node
	c.eventually("the new node knows its members", func() bool { // raft is told after the state is in place
		joined.mu.Lock()
		defer joined.mu.Unlock()
		return len(joined.conf.conf.Voters) > 0
	})
	joined.mu.Lock()
	defer joined.mu.Unlock()
	if len(joined.conf.conf.Voters)+len(joined.conf.conf.Learners) != 3 {
		t.Fatalf("the new node knows the members %v and %v, without %s there are three", joined.conf.conf.Voters, joined.conf.conf.Learners, gone)
	}
}

func TestTheNextLeaderSendsWhatTheLastOneDoesNot(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	old, _ := c.joining()
	begun := time.Now()
	next := c.other(old, "node4")
	if _, err := c.hosts[next].node.Command("transfer-leader", []byte(`{"node":"`+next+`"}`), 30*time.Second); err != nil {
		t.Fatal(err)
	}
	c.put(next, "second")
	c.same(2, c.names...)
	if took := time.Since(begun); took > 20*time.Second {
		t.Fatalf("it took %v", took)
	}
}

func TestAReceiverThatWasKilledIsOfferedItsSnapshotAgain(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	leader, speak := c.joining()
	c.crash("node4")
	speak()
	begun := time.Now()
	c.start("node4")
	c.same(1, leader, "node4")
	if took := time.Since(begun); took > transferPatience/2 {
		t.Fatalf("it took %v", took)
	}
}

func TestAReceiverMayTakeItsTimeBeforeItFetches(t *testing.T) {
	patience := transferPatience
	transferPatience = 5 * time.Second
	t.Cleanup(func() { transferPatience = patience })
	c := threeNodes(t)
	c.put("node1", "first")
	leader, speak := c.joining()
	c.crash("node4")
	speak()
	h := c.hosts["node4"]
	h.beginning = 2 * transferPatience // it looks through what it has of the files
	c.start("node4")
	c.same(1, leader, "node4")
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.begun != 1 {
		t.Fatalf("%d installs were begun", h.begun)
	}
}

func TestAStateThatCannotBeReadIsFetchedAgain(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	leader, speak := c.joining()
	h := c.hosts["node4"]
	h.mu.Lock()
	h.badCommits = 2
	h.mu.Unlock()
	speak()
	c.same(1, leader, "node4")
	c.put("node4", "second")
	c.same(2, c.names...)
}

func TestAWriteThroughANodeThatIsComingInIsCarriedOut(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	leader := c.leader()
	opening := make(chan struct{})
	c.hosts[leader].mu.Lock()
	c.hosts[leader].opening = opening
	c.hosts[leader].mu.Unlock()
	c.join("node4")
	node := c.hosts["node4"].node
	c.eventually("it knows the leader", func() bool {
		node.mu.Lock()
		defer node.mu.Unlock()
		return node.lead != 0
	})
	early := c.hosts["node4"].propose("early", 20*time.Second)
	time.Sleep(300 * time.Millisecond) // were it sent at once, the snapshot would hold it
	close(opening)
	if got := <-early; got.code != CodeOK {
		t.Fatalf("the outcome is %d %q", got.code, got.text)
	}
	c.same(2, leader, "node4")
}

func TestANodeStopsThoughItsSnapshotDoesNotCome(t *testing.T) {
	c := threeNodes(t)
	c.put("node1", "first")
	c.joining()
	begun := time.Now()
	c.crash("node4")
	if took := time.Since(begun); took > 5*time.Second {
		t.Fatalf("it took %v", took)
	}
}

func TestAStateAheadOfTheLogIsAccepted(t *testing.T) {
	c := threeNodes(t)
	for i := 0; i < 20; i++ {
		c.put("node1", fmt.Sprint("batch ", i))
	}
	c.same(20, c.names...)
	// The crash between the install of a snapshot and raft's own record of it.
	behind := c.other(c.leader())
	ahead := c.hosts[c.leader()]
	c.crash(behind)
	for i := 20; i < 40; i++ {
		c.put(c.leader(), fmt.Sprint("batch ", i))
	}
	ahead.mu.Lock()
	h := c.hosts[behind]
	h.state, h.at = append([]string(nil), ahead.state...), ahead.at
	h.kept, h.keptAt = h.state, h.at
	ahead.mu.Unlock()
	c.start(behind)
	c.put(behind, "one more")
	c.same(41, c.names...)
}
