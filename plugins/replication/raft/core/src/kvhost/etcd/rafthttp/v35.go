//go:build etcd35

// Package rafthttp is etcd's transport for raft's messages.
package rafthttp

import (
	"go.etcd.io/etcd/client/pkg/transport"
	"go.etcd.io/etcd/client/pkg/types"
	"go.etcd.io/etcd/server/etcdserver/api/rafthttp"
	"go.etcd.io/etcd/server/etcdserver/api/v2stats"
	"go.uber.org/zap"
)

type (
	Raft        = rafthttp.Raft
	Transport   = rafthttp.Transport
	TLSInfo     = transport.TLSInfo
	ID          = types.ID
	LeaderStats = v2stats.LeaderStats
)

var (
	ConnWriteTimeout   = rafthttp.ConnWriteTimeout
	NewRoundTripper    = rafthttp.NewRoundTripper
	ProbingPrefix      = rafthttp.ProbingPrefix
	RaftSnapshotPrefix = rafthttp.RaftSnapshotPrefix
	RaftStreamPrefix   = rafthttp.RaftStreamPrefix
	IDFromString       = types.IDFromString
	MustNewURLs        = types.MustNewURLs
	NewServerStats     = v2stats.NewServerStats
)

// NewLeaderStats creates the counters that a Transport requires.
func NewLeaderStats(id string) *LeaderStats { return v2stats.NewLeaderStats(zap.NewNop(), id) }
