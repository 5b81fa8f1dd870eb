// Package raftpb has raft's messages, which have the same path and encoding in etcd 3.4 and 3.5.
package raftpb

import (
	"go.etcd.io/etcd/raft/raftpb"
)

type (
	ConfChange       = raftpb.ConfChange
	ConfState        = raftpb.ConfState
	Entry            = raftpb.Entry
	HardState        = raftpb.HardState
	Message          = raftpb.Message
	Snapshot         = raftpb.Snapshot
	SnapshotMetadata = raftpb.SnapshotMetadata
)

const (
	ConfChangeAddLearnerNode = raftpb.ConfChangeAddLearnerNode
	ConfChangeAddNode        = raftpb.ConfChangeAddNode
	ConfChangeRemoveNode     = raftpb.ConfChangeRemoveNode
	ConfChangeUpdateNode     = raftpb.ConfChangeUpdateNode
	EntryConfChange          = raftpb.EntryConfChange
	EntryNormal              = raftpb.EntryNormal
	MsgApp                   = raftpb.MsgApp
	MsgAppResp               = raftpb.MsgAppResp
	MsgHeartbeat             = raftpb.MsgHeartbeat
	MsgHeartbeatResp         = raftpb.MsgHeartbeatResp
	MsgPreVote               = raftpb.MsgPreVote
	MsgPreVoteResp           = raftpb.MsgPreVoteResp
	MsgProp                  = raftpb.MsgProp
	MsgReadIndexResp         = raftpb.MsgReadIndexResp
	MsgSnap                  = raftpb.MsgSnap
	MsgVote                  = raftpb.MsgVote
	MsgVoteResp              = raftpb.MsgVoteResp
)
