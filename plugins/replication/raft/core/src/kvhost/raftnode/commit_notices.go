package raftnode

import (
	"time"

	"kvhost/etcd/raft"
	"kvhost/etcd/raftpb"
)

// How long a follower may be left without word of a commit that nobody there waits for.
const noticePatience = 5 * time.Millisecond

// Commits that follow each other this closely come from a client that writes without a pause.
const streakGap = 2 * time.Millisecond

// commitNotices holds back the appends without entries by which a leader tells of a commit. With their answers
// they are half of all messages, and under load the next entries follow at once and tell the same. To raft it
// is a message that is late, or lost while a later one arrives. The loop's own.
type commitNotices struct {
	held        map[uint64]raftpb.Message // by receiver
	timer       *time.Timer               // release() is due
	isSet       bool
	committedAt time.Time
}

func newCommitNotices() *commitNotices {
	return &commitNotices{held: map[uint64]raftpb.Message{}, timer: time.NewTimer(noticePatience), isSet: true}
}

// expectsMore notes a commit of count entries, and reports whether further entries are likely to follow soon.
// A watcher on a follower should not wait for the notice of an occasional write.
func (c *commitNotices) expectsMore(count int, now time.Time) bool {
	if count == 0 {
		return false
	}
	isStreak := now.Sub(c.committedAt) < streakGap
	c.committedAt = now
	return count > 1 || isStreak
}

// sift returns what is to be sent now. Any other message takes along the notice that is held for its receiver:
// the answer to a read may name that commit.
func (c *commitNotices) sift(messages []raftpb.Message, mayWait func(follower uint64) bool) []raftpb.Message {
	now := make([]raftpb.Message, 0, len(messages))
	for _, m := range messages {
		if m.Type == raftpb.MsgApp && len(m.Entries) == 0 && mayWait(m.To) {
			c.held[m.To] = m
			continue
		}
		if notice, isHeld := c.held[m.To]; isHeld && m.Type != raftpb.MsgApp {
			now = append(now, notice)
		}
		delete(c.held, m.To)
		now = append(now, m)
	}
	if len(c.held) > 0 && !c.isSet {
		c.timer.Reset(noticePatience)
		c.isSet = true
	}
	return now
}

// release returns all that is held. Called when the timer has fired.
func (c *commitNotices) release() (all []raftpb.Message) {
	c.isSet = false
	for to, notice := range c.held {
		all = append(all, notice)
		delete(c.held, to)
	}
	return all
}

// mayHearLate is true of a follower that keeps up, when what is committed are writes of other nodes' clients.
func mayHearLate(node *raft.RawNode, follower uint64, committed []raftpb.Entry) bool {
	if len(committed) == 0 || committed[len(committed)-1].Index < node.BasicStatus().Commit {
		return false
	}
	for i := range committed {
		if h, ok := readHeader(committed[i].Data); !ok || committed[i].Type != raftpb.EntryNormal || h.origin == follower {
			return false
		}
	}
	keepsUp := false
	node.WithProgress(func(id uint64, _ raft.ProgressType, progress raft.Progress) {
		keepsUp = keepsUp || id == follower && progress.State == raft.StateReplicate
	})
	return keepsUp
}
