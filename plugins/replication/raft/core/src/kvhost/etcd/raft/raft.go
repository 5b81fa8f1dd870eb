// Package raft is etcd's consensus algorithm, which has the same path in 3.4 and 3.5.
package raft

import (
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/tracker"
)

type (
	Config         = raft.Config
	ProgressType   = raft.ProgressType
	RawNode        = raft.RawNode
	ReadState      = raft.ReadState
	Ready          = raft.Ready
	SnapshotStatus = raft.SnapshotStatus
	SoftState      = raft.SoftState
	Storage        = raft.Storage
	Progress       = tracker.Progress
)

const (
	None                = raft.None
	ProgressTypeLearner = raft.ProgressTypeLearner
	ProgressTypePeer    = raft.ProgressTypePeer
	ReadOnlySafe        = raft.ReadOnlySafe
	SnapshotFailure     = raft.SnapshotFailure
	SnapshotFinish      = raft.SnapshotFinish
	StateCandidate      = raft.StateCandidate
	StateLeader         = raft.StateLeader
	StatePreCandidate   = raft.StatePreCandidate
	StateReplicate      = tracker.StateReplicate
	StateSnapshot       = tracker.StateSnapshot
)

var (
	ErrCompacted     = raft.ErrCompacted
	ErrStopped       = raft.ErrStopped
	ErrUnavailable   = raft.ErrUnavailable
	IsEmptyHardState = raft.IsEmptyHardState
	IsEmptySnap      = raft.IsEmptySnap
	NewMemoryStorage = raft.NewMemoryStorage
	NewRawNode       = raft.NewRawNode
)
