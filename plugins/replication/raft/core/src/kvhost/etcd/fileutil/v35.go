//go:build etcd35

// Package fileutil locks and syncs files in the way that etcd's log does.
package fileutil

import (
	"go.etcd.io/etcd/client/pkg/fileutil"
	"go.uber.org/zap"
)

const PrivateFileMode = fileutil.PrivateFileMode

var (
	ErrLocked   = fileutil.ErrLocked
	Fsync       = fileutil.Fsync
	OpenDir     = fileutil.OpenDir
	TryLockFile = fileutil.TryLockFile
	ZeroToEnd   = fileutil.ZeroToEnd
)

// TouchDirAll creates a private directory if it is missing, and checks that it is writable.
func TouchDirAll(dir string) error { return fileutil.TouchDirAll(zap.NewNop(), dir) }
