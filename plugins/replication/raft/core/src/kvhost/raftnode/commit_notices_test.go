package raftnode

import (
	"reflect"
	"testing"
	"time"

	"kvhost/etcd/raft"
	"kvhost/etcd/raftpb"
)

func TestANoticeWaitsForTheNextMessageOrItsTime(t *testing.T) {
	type messages = []raftpb.Message
	notice := func(to, commit uint64) raftpb.Message {
		return raftpb.Message{Type: raftpb.MsgApp, To: to, Commit: commit}
	}
	entries := raftpb.Message{Type: raftpb.MsgApp, To: 2, Commit: 7, Entries: make([]raftpb.Entry, 1)}
	read := raftpb.Message{Type: raftpb.MsgReadIndexResp, To: 3, Index: 7}
	notices := newCommitNotices()
	for _, step := range []struct {
		what       string
		told, sent messages
	}{
		{"who waits hears at once", messages{notice(2, 7), notice(3, 7), notice(4, 7)}, messages{notice(4, 7)}},
		{"entries tell the same", messages{entries}, messages{entries}},
		{"the answer to a read takes it along", messages{read, read}, messages{notice(3, 7), read, read}},
	} {
		if sent := notices.sift(step.told, func(to uint64) bool { return to != 4 }); !reflect.DeepEqual(sent, step.sent) {
			t.Fatalf("%s: sent %v", step.what, sent)
		}
	}
	for commit := uint64(8); commit < 12; commit += 2 {
		notices.sift(messages{notice(3, commit), notice(3, commit+1)}, func(uint64) bool { return true })
		<-notices.timer.C
		if sent := notices.release(); !reflect.DeepEqual(sent, messages{notice(3, commit+1)}) {
			t.Fatalf("when nothing follows, %v is sent", sent)
		}
	}
}

// leaderOfThree is node 1 with index 3 committed; node 2 keeps up, node 3 has never answered.
func leaderOfThree(t *testing.T) *raft.RawNode {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	log := raft.NewMemoryStorage()
	voters := raftpb.ConfState{Voters: []uint64{1, 2, 3}}
	must(log.ApplySnapshot(raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{Index: 2, Term: 1, ConfState: voters}}))
	node, err := raft.NewRawNode(&raft.Config{ID: 1, ElectionTick: 10, HeartbeatTick: 1, Storage: log, MaxInflightMsgs: 8})
	must(err)
	must(node.Campaign())
	must(node.Step(raftpb.Message{Type: raftpb.MsgVoteResp, From: 2, Term: 1}))
	must(node.Step(raftpb.Message{Type: raftpb.MsgAppResp, From: 2, Term: 1, Index: 3}))
	return node
}

func TestOnlyAnOccasionalWriteIsAnnouncedImmediately(t *testing.T) {
	notices, now := newCommitNotices(), time.Now()
	for i, step := range []struct {
		after       time.Duration
		count       int
		expectsMore bool
	}{{0, 1, false}, {streakGap / 2, 1, true}, {streakGap / 2, 0, false}, {streakGap / 2, 1, false}, {time.Second, 2, true}} {
		now = now.Add(step.after)
		if notices.expectsMore(step.count, now) != step.expectsMore {
			t.Errorf("step %d: expected %v", i, step.expectsMore)
		}
	}
}

func TestOnlyAFollowerThatWaitsForNothingHearsLate(t *testing.T) {
	type entries = []raftpb.Entry
	write := func(index, origin uint64) raftpb.Entry {
		return raftpb.Entry{Index: index, Data: splitBatch(make([]byte, headerBytes+1), origin, index)[0]}
	}
	node := leaderOfThree(t)
	for _, one := range []struct {
		what      string
		follower  uint64
		committed entries
		isLate    bool
	}{
		{"writes of others", 2, entries{write(2, 1), write(3, 3)}, true},
		{"a write of its own client", 2, entries{write(2, 2), write(3, 1)}, false},
		{"more is committed than was seen", 2, entries{write(1, 1), write(2, 1)}, false},
		{"a change of members", 2, entries{write(2, 1), {Index: 3, Type: raftpb.EntryConfChange}}, false},
		{"a follower that is being probed", 3, entries{write(2, 1), write(3, 1)}, false},
	} {
		if mayHearLate(node, one.follower, one.committed) != one.isLate {
			t.Errorf("%s: late should be %v", one.what, one.isLate)
		}
	}
}
