//go:build !etcd35

// Package fileutil locks and syncs files in the way that etcd's log does.
package fileutil

import (
	"go.etcd.io/etcd/pkg/fileutil"
)

const PrivateFileMode = fileutil.PrivateFileMode

var (
	ErrLocked   = fileutil.ErrLocked
	Fsync       = fileutil.Fsync
	OpenDir     = fileutil.OpenDir
	TryLockFile = fileutil.TryLockFile
	ZeroToEnd   = fileutil.ZeroToEnd
	TouchDirAll = fileutil.TouchDirAll
)
