// Clients and watchers whose observations tests/system/netns/etcd_test.cpp checks. The lines are:
//
//	get KEY VALUE BEGIN END
//	put KEY VALUE BEGIN END REVISION    END is 0 if the outcome is unknown, REVISION without an event
//	watch ID FROM                       the watch delivers the revisions after FROM
//	event ID REVISION KEY VALUE
//	progress ID REVISION
//
// The value "-" means absent. A write that certainly had no effect has no line.

package main

import (
	"context"
	"fmt"
	"log"
	"math/rand"
	"sync"
	"sync/atomic"
	"time"

	"kvhost/etcd/clientv3"
)

const (
	prefix      = "history/"
	absent      = "-"
	callTimeout = 2 * time.Second
	// Keys change with time, because the checker's work grows fast with the history of one key.
	keyLifetime = 3 * time.Second
)

type recorder struct {
	begun   time.Time
	keys    sync.Map
	serial  atomic.Int64
	watches atomic.Int64
	end     atomic.Int64 // the revision after all writes, or 0
}

func (r *recorder) now() int64 { return int64(time.Since(r.begun)) + 1 }

func valueOf(rows ...*clientv3.KeyValue) string {
	if len(rows) == 0 || rows[0] == nil || len(rows[0].Value) == 0 {
		return absent
	}
	return string(rows[0].Value)
}

func (r *recorder) read(ctx context.Context, client *clientv3.Client, key string) error {
	begin := r.now()
	reply, err := client.Get(ctx, key)
	if err == nil {
		fmt.Println("get", key, valueOf(reply.Kvs...), begin, r.now())
	}
	return err
}

// write also records the previous value that its reply reports, as a read.
func (r *recorder) write(ctx context.Context, client *clientv3.Client, key string) error {
	r.keys.Store(key, true)
	value := fmt.Sprint(r.serial.Add(1))
	op := clientv3.OpPut(key, value, clientv3.WithPrevKV())
	switch choice := rand.Intn(16); {
	case choice == 0:
		value, op = absent, clientv3.OpDelete(key, clientv3.WithPrevKV())
	case choice < 6:
		exists := clientv3.Compare(clientv3.Version(key), ">", 0)
		op = clientv3.OpTxn([]clientv3.Cmp{exists}, []clientv3.Op{clientv3.OpGet(key), op},
			[]clientv3.Op{clientv3.OpGet(key), op})
	}
	begin := r.now()
	reply, err := client.Do(ctx, op)
	if err == clientv3.ErrNoLeader || err == clientv3.ErrTooManyRequests {
		return err
	}
	if err != nil {
		fmt.Println("put", key, value, begin, 0, 0)
		return err
	}
	end, previous, revision := r.now(), absent, int64(0)
	switch {
	case reply.Put() != nil:
		previous, revision = valueOf(reply.Put().PrevKv), reply.Put().Header.Revision
	case reply.Txn() != nil:
		previous = valueOf(reply.Txn().Responses[0].GetResponseRange().Kvs...)
		revision = reply.Txn().Header.Revision
		if reply.Txn().Succeeded != (previous != absent) {
			log.Fatalf("a transaction's comparison contradicts its read: %v", reply.Txn())
		}
	case reply.Del().Deleted != 0:
		previous, revision = valueOf(reply.Del().PrevKvs...), reply.Del().Header.Revision
	}
	fmt.Println("get", key, previous, begin, end)
	fmt.Println("put", key, value, begin, end, revision)
	return nil
}

// work stays with its member during a fault, so that a member that is cut off gets requests.
func (r *recorder) work(running context.Context, members []*clientv3.Client, home int) {
	for ; running.Err() == nil; time.Sleep(time.Duration(5+rand.Intn(20)) * time.Millisecond) {
		caller := caller{members, home}
		if rand.Intn(4) == 0 {
			caller.current = rand.Intn(len(members))
		}
		key := fmt.Sprintf("%s%d-%d", prefix, time.Since(r.begun)/keyLifetime, rand.Intn(3))
		operation := r.read
		if rand.Intn(2) == 0 {
			operation = r.write
		}
		if caller.try(callTimeout, func(ctx context.Context, client *clientv3.Client) error {
			return operation(ctx, client, key)
		}) != nil {
			time.Sleep(200 * time.Millisecond)
		}
	}
}

// A watch resumes by itself on the plain gRPC stream. The watcher of the package clientv3 in etcd 3.4
// repeats an event when it resumes after a progress notification, which would hide such a fault.
type watch struct {
	id, seen int64
}

func (r *recorder) newWatch(from int64) watch {
	watch := watch{r.watches.Add(1), from}
	fmt.Println("watch", watch.id, from)
	return watch
}

// follow reports the replies of one stream. It returns nil when the watch has seen the end.
func (w *watch) follow(client *clientv3.Client, end *atomic.Int64) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stream, err := clientv3.NewWatchClient(client.ActiveConnection()).Watch(ctx)
	if err != nil {
		return err
	}
	go func() {
		request := clientv3.WatchRequest{RequestUnion: &clientv3.WatchRequest_CreateRequest{
			CreateRequest: &clientv3.WatchCreateRequest{Key: []byte(prefix), StartRevision: w.seen + 1,
				RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix))}}}
		for ; stream.Send(&request) == nil; time.Sleep(100 * time.Millisecond) {
			request.RequestUnion = &clientv3.WatchRequest_ProgressRequest{
				ProgressRequest: &clientv3.WatchProgressRequest{}}
		}
	}()
	for end.Load() == 0 || w.seen < end.Load() {
		reply, err := stream.Recv()
		switch {
		case err != nil:
			return err
		case reply.CompactRevision != 0:
			return clientv3.ErrCompacted
		case reply.Canceled:
			log.Fatalf("watch %d was cancelled: %s", w.id, reply.CancelReason)
		case !reply.Created && len(reply.Events) == 0:
			w.seen = reply.Header.Revision
			fmt.Println("progress", w.id, w.seen)
		}
		for _, event := range reply.Events {
			w.seen = event.Kv.ModRevision
			fmt.Println("event", w.id, w.seen, string(event.Kv.Key), valueOf(event.Kv))
		}
	}
	return nil
}

// watchAt follows the changes at one member, or with a stride at another one after each failure.
func (r *recorder) watchAt(members []*clientv3.Client, home, stride int, from int64) {
	for watch := r.newWatch(from); ; time.Sleep(50 * time.Millisecond) {
		err := watch.follow(members[home%len(members)], &r.end)
		if err == nil {
			return
		}
		if home += stride; err == clientv3.ErrCompacted {
			watch = r.newWatch((&caller{members, home}).revision())
		}
	}
}

func (c *caller) revision() (revision int64) {
	c.insist(func(ctx context.Context, client *clientv3.Client) error {
		reply, err := client.Get(ctx, prefix)
		if err == nil {
			revision = reply.Header.Revision
		}
		return err
	})
	return revision
}

func record(running context.Context, members []*clientv3.Client, _ []string) {
	r := &recorder{begun: time.Now()}
	var workers, watchers sync.WaitGroup
	first := (&caller{members, 0}).revision()
	for number := 0; number < 2*len(members); number++ {
		watchers.Add(1)
		go func(number int) {
			defer watchers.Done()
			r.watchAt(members, number, number/len(members), first)
		}(number)
		workers.Add(1)
		go func(home int) {
			defer workers.Done()
			r.work(running, members, home)
		}(number)
	}
	fmt.Println("ready")
	workers.Wait()
	for _, member := range members {
		r.keys.Range(func(key, _ any) bool {
			(&caller{[]*clientv3.Client{member}, 0}).insist(
				func(ctx context.Context, client *clientv3.Client) error {
					return r.read(ctx, client, key.(string))
				})
			return true
		})
	}
	r.end.Store((&caller{members, 0}).revision())
	watchers.Wait()
}
