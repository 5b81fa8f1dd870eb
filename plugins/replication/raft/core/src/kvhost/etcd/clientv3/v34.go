//go:build !etcd35

// Package clientv3 is etcd's client, which only tests and benchmarks use.
package clientv3

import (
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"go.etcd.io/etcd/etcdserver/api/v3rpc/rpctypes"
	"go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/mvcc/mvccpb"
)

type (
	Client                       = clientv3.Client
	Cmp                          = clientv3.Cmp
	Config                       = clientv3.Config
	LeaseID                      = clientv3.LeaseID
	Op                           = clientv3.Op
	OpResponse                   = clientv3.OpResponse
	TxnResponse                  = clientv3.TxnResponse
	Session                      = concurrency.Session
	KeyValue                     = mvccpb.KeyValue
	WatchCreateRequest           = etcdserverpb.WatchCreateRequest
	WatchProgressRequest         = etcdserverpb.WatchProgressRequest
	WatchRequest                 = etcdserverpb.WatchRequest
	WatchRequest_CreateRequest   = etcdserverpb.WatchRequest_CreateRequest
	WatchRequest_ProgressRequest = etcdserverpb.WatchRequest_ProgressRequest
)

var (
	Compare            = clientv3.Compare
	CreateRevision     = clientv3.CreateRevision
	GetPrefixRangeEnd  = clientv3.GetPrefixRangeEnd
	ModRevision        = clientv3.ModRevision
	New                = clientv3.New
	NewFromURL         = clientv3.NewFromURL
	OpDelete           = clientv3.OpDelete
	OpGet              = clientv3.OpGet
	OpPut              = clientv3.OpPut
	OpTxn              = clientv3.OpTxn
	Version            = clientv3.Version
	WithCreatedNotify  = clientv3.WithCreatedNotify
	WithCountOnly      = clientv3.WithCountOnly
	WithLimit          = clientv3.WithLimit
	WithRange          = clientv3.WithRange
	WithRev            = clientv3.WithRev
	WithPrefix         = clientv3.WithPrefix
	WithPrevKV         = clientv3.WithPrevKV
	NewElection        = concurrency.NewElection
	NewMutex           = concurrency.NewMutex
	NewSession         = concurrency.NewSession
	WithSessionLease   = concurrency.WithLease
	NewWatchClient     = etcdserverpb.NewWatchClient
	ErrCompacted       = rpctypes.ErrCompacted
	ErrLeaseNotFound   = rpctypes.ErrLeaseNotFound
	ErrNoLeader        = rpctypes.ErrNoLeader
	ErrTooManyRequests = rpctypes.ErrTooManyRequests
)
