//go:build !etcd35

// Package wal is etcd's write-ahead log and its snapshot files.
package wal

import (
	"go.etcd.io/etcd/etcdserver/api/snap"
	"go.etcd.io/etcd/raft/raftpb"
	"go.etcd.io/etcd/wal"
	"go.etcd.io/etcd/wal/walpb"
)

type (
	WAL         = wal.WAL
	Record      = walpb.Record
	Snapshot    = walpb.Snapshot
	Snapshotter = snap.Snapshotter
)

var (
	Create              = wal.Create
	ErrSnapshotNotFound = wal.ErrSnapshotNotFound
	Exist               = wal.Exist
	Open                = wal.Open
	NewSnapshotter      = snap.New
	ReadSnapshot        = snap.Read
)

// SegmentSizeBytes points to etcd's setting for all logs of the process.
var SegmentSizeBytes = &wal.SegmentSizeBytes

// SaveMark appends and syncs the record of a snapshot.
func SaveMark(w *WAL, mark raftpb.SnapshotMetadata) error {
	return w.SaveSnapshot(Snapshot{Index: mark.Index, Term: mark.Term})
}
