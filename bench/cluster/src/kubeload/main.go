// kubeload makes one kind of Kubernetes's calls to one node of etcd or kvhost, checks the replies, and
// prints the calls per second. The call "load" first stores the objects that the others need.
//
//	kubeload -endpoint HOST:PORT -call NAME [-objects 50000] [-seconds 1] [-updates 0]
package main

import (
	"context"
	"encoding/hex"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"kvhost/etcd/clientv3"
)

const (
	pods          = "/registry/pods/"
	namespaceSize = 100
	pageSize      = 500
	manyCallers   = 64
)

var (
	endpoint = flag.String("endpoint", "", "")
	call     = flag.String("call", "", "")
	objects  = flag.Int64("objects", 50000, "a multiple of 100")
	seconds  = flag.Float64("seconds", 1, "")
	updates  = flag.Int("updates", 0, "updates per second beside the measured calls")
	ctx      = context.Background()
	client   *clientv3.Client
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func expect[T comparable](found, expected T) {
	if found != expected {
		log.Fatalf("%s: expected %v, found %v", *call, expected, found)
	}
}

func namespaceOf(n int64) string { return fmt.Sprintf("%steam-%05d/", pods, n/namespaceSize) }
func keyOf(n int64) string       { return fmt.Sprintf("%sweb-%08x", namespaceOf(n), uint32(n*2654435761)) }

var noise = func() string {
	bytes := make([]byte, 1<<20)
	rand.Read(bytes)
	return hex.EncodeToString(bytes)
}()

// object returns 3,000 bytes, of which all objects share two thirds.
func object() string { return noise[:2000] + noise[rand.Intn(len(noise)-1000):][:1000] }

func guardedPut(key string, revision int64) int64 {
	reply := must(client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).
		Then(clientv3.OpPut(key, object())).Else(clientv3.OpGet(key)).Commit())
	expect(reply.Succeeded, true)
	return reply.Header.Revision
}

// list reads pages of one revision until it has `wanted` objects.
func list(wanted int64) {
	start, revision := pods, int64(0)
	for seen := int64(0); seen < wanted; {
		page := must(client.Get(ctx, start, clientv3.WithRange(clientv3.GetPrefixRangeEnd(pods)),
			clientv3.WithLimit(pageSize), clientv3.WithRev(revision)))
		expect(page.Count, *objects-seen)
		if revision == 0 {
			revision = page.Header.Revision
		}
		seen += int64(len(page.Kvs))
		start = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
}

// rate repeats `step` in each caller, with the number of the call, for as long as `goesOn` says.
func rate(callers int, goesOn func(n int64) bool, step func(caller int, n int64)) float64 {
	var all sync.WaitGroup
	var next atomic.Int64
	begun := time.Now()
	for caller := 0; caller < callers; caller++ {
		all.Add(1)
		go func(caller int) {
			defer all.Done()
			for n := next.Add(1) - 1; goesOn(n); n = next.Add(1) - 1 {
				step(caller, n)
			}
		}(caller)
	}
	all.Wait()
	return float64(next.Load()-int64(callers)) / time.Since(begun).Seconds()
}

func workload() (callers int, step func(caller int, n int64)) {
	own := fmt.Sprintf("/registry/events/%d/", os.Getpid())
	switch *call {
	case "load":
		// The factor is prime, so this visits all objects out of order.
		return manyCallers, func(_ int, n int64) { guardedPut(keyOf(n*1000003%*objects), 0) }
	case "create":
		return manyCallers, func(_ int, n int64) { guardedPut(fmt.Sprint(own, n), 0) }
	case "update":
		events := client.Watch(ctx, own, clientv3.WithPrefix(), clientv3.WithPrevKV())
		go func() {
			for reply := range events {
				must(0, reply.Err())
			}
		}()
		var revisions [manyCallers]int64
		return manyCallers, func(caller int, _ int64) {
			revisions[caller] = guardedPut(fmt.Sprint(own, caller), revisions[caller])
		}
	case "get":
		return manyCallers, func(int, int64) {
			expect(len(must(client.Get(ctx, keyOf(rand.Int63n(*objects)))).Kvs), 1)
		}
	case "count":
		return 1, func(int, int64) {
			expect(must(client.Get(ctx, pods, clientv3.WithPrefix(), clientv3.WithCountOnly())).Count, *objects)
		}
	case "page":
		return 1, func(int, int64) { list(1) }
	case "list":
		return 1, func(int, int64) { list(*objects) }
	case "namespace":
		return 1, func(int, int64) {
			reply := must(client.Get(ctx, namespaceOf(rand.Int63n(*objects)), clientv3.WithPrefix(), clientv3.WithLimit(pageSize)))
			expect(len(reply.Kvs), namespaceSize)
		}
	case "renew":
		var leases [manyCallers]clientv3.LeaseID
		for i := range leases {
			leases[i] = must(client.Grant(ctx, 60)).ID
		}
		return manyCallers, func(caller int, _ int64) { must(client.KeepAliveOnce(ctx, leases[caller])) }
	}
	log.Fatalf("unknown call %q", *call)
	return 0, nil
}

func main() {
	flag.Parse()
	rand.Seed(time.Now().UnixNano())
	client = must(clientv3.NewFromURL(*endpoint))
	callers, step := workload()
	if *updates > 0 {
		go func() {
			for range time.Tick(time.Second / time.Duration(*updates)) {
				go func() { must(client.Put(ctx, keyOf(rand.Int63n(*objects)), object())) }()
			}
		}()
	}
	begun := time.Now()
	fmt.Println(rate(callers, func(n int64) bool {
		if *call == "load" {
			return n < *objects
		}
		return time.Since(begun).Seconds() < *seconds
	}, step))
}
