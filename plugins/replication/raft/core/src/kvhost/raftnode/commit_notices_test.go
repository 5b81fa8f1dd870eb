package raftnode

import (
	"reflect"
	"testing"

	"go.etcd.io/etcd/raft/raftpb"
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
