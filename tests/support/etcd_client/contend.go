// Contenders for the mutex and the election of the package concurrency. They print "ready", and
// then the name of the recipe for each turn that they complete.

package main

import (
	"context"
	"fmt"
	"log"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"kvhost/etcd/clientv3"
)

// No lease expires during a test, so two holders are always a violation.
const sessionTTL = 3600

type claim struct {
	acquire, release func(context.Context) error
	key              func() string
}

type recipe func(session *clientv3.Session, name string) claim

var recipes = map[string]recipe{
	"mutex": func(session *clientv3.Session, name string) claim {
		mutex := clientv3.NewMutex(session, name)
		return claim{mutex.Lock, mutex.Unlock, mutex.Key}
	},
	"election": func(session *clientv3.Session, name string) claim {
		election := clientv3.NewElection(session, name)
		campaign := func(ctx context.Context) error { return election.Campaign(ctx, "candidate") }
		return claim{campaign, election.Resign, election.Key}
	},
}

// A contest is what the contenders for one name share.
type contest struct {
	name    string
	recipe  recipe
	holders atomic.Int32
	turns   atomic.Int64
	fence   atomic.Int64
}

func (c *caller) grant() (lease clientv3.LeaseID) {
	c.insist(func(ctx context.Context, client *clientv3.Client) error {
		granted, err := client.Grant(ctx, sessionTTL)
		if err == nil {
			lease = granted.ID
		}
		return err
	})
	return lease
}

func (c *caller) revoke(lease clientv3.LeaseID) {
	c.insist(func(ctx context.Context, client *clientv3.Client) error {
		if _, err := client.Revoke(ctx, lease); err != clientv3.ErrLeaseNotFound {
			return err
		}
		return nil
	})
}

// Each turn has its own lease, because a release that timed out could otherwise end a later turn.
func (c *contest) takeTurn(caller *caller) {
	lease := caller.grant()
	defer caller.revoke(lease)
	var claim claim
	var session *clientv3.Session
	err := caller.try(5*time.Second, func(ctx context.Context, client *clientv3.Client) (err error) {
		session, err = clientv3.NewSession(client, clientv3.WithSessionLease(lease))
		if err != nil {
			log.Fatal(err)
		}
		claim = c.recipe(session, c.name)
		// After a timeout the recipes withdraw without a deadline, so do not wait for them.
		acquired := make(chan error, 1)
		go func() { acquired <- claim.acquire(ctx) }()
		select {
		case err = <-acquired:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	defer session.Orphan()
	if err != nil {
		return
	}
	if c.holders.Add(1) != 1 {
		log.Fatalf("the %s has two holders", c.name)
	}
	c.count(caller, claim.key())
	c.holders.Add(-1)
	fmt.Println(c.name)
	_ = caller.try(2*time.Second, func(ctx context.Context, _ *clientv3.Client) error {
		return claim.release(ctx)
	})
}

// count checks that the holder sees its predecessor's write, and writes under the claim's guard.
func (c *contest) count(caller *caller, key string) {
	counter := "turns/" + c.name
	var read *clientv3.TxnResponse
	caller.insist(func(ctx context.Context, client *clientv3.Client) (err error) {
		read, err = client.Txn(ctx).Then(clientv3.OpGet(key), clientv3.OpGet(counter)).Commit()
		return err
	})
	own, stored := read.Responses[0].GetResponseRange().Kvs, "0"
	for _, row := range read.Responses[1].GetResponseRange().Kvs {
		stored = string(row.Value)
	}
	if len(own) != 1 || c.fence.Swap(own[0].CreateRevision) >= own[0].CreateRevision {
		log.Fatalf("the holder's key of the %s is missing or older than the last: %v", c.name, own)
	}
	if turns := strconv.FormatInt(c.turns.Load(), 10); stored != turns {
		log.Fatalf("the %s had %s turns, but its counter is %s", c.name, turns, stored)
	}
	next := strconv.FormatInt(c.turns.Add(1), 10)
	caller.insist(func(ctx context.Context, client *clientv3.Client) error {
		isHolder := clientv3.Compare(clientv3.CreateRevision(key), "=", own[0].CreateRevision)
		reply, err := client.Txn(ctx).If(isHolder).Then(clientv3.OpPut(counter, next)).Commit()
		if err == nil && !reply.Succeeded {
			log.Fatalf("the holder of the %s has lost its key", c.name)
		}
		return err
	})
}

// holdThroughout takes a claim and queues a successor, whose watch must survive all faults. The
// returned function hands the claim over.
func holdThroughout(caller *caller, client *clientv3.Client, name string, recipe recipe) func() {
	var isHeld atomic.Bool
	acquire := func(lease clientv3.LeaseID) {
		session, err := clientv3.NewSession(client, clientv3.WithSessionLease(lease))
		if err == nil {
			err = recipe(session, name).acquire(context.Background())
		}
		if err != nil {
			log.Fatalf("%s: %v", name, err)
		}
		if isHeld.Swap(true) {
			log.Fatalf("%s has two holders", name)
		}
	}
	first, second, succeeded := caller.grant(), caller.grant(), make(chan struct{})
	acquire(first)
	go func() {
		acquire(second)
		close(succeeded)
	}()
	for contenders := int64(0); contenders != 2; time.Sleep(10 * time.Millisecond) {
		caller.insist(func(ctx context.Context, client *clientv3.Client) error {
			reply, err := client.Get(ctx, name, clientv3.WithPrefix())
			if err == nil {
				contenders = reply.Count
			}
			return err
		})
	}
	return func() {
		isHeld.Store(false)
		caller.revoke(first)
		<-succeeded
		caller.revoke(second)
	}
}

func answers(client *clientv3.Client) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	_, err := client.MemberList(ctx)
	return err == nil
}

func contend(running context.Context, members []*clientv3.Client, endpoints []string) {
	for name, recipe := range recipes {
		defer holdThroughout(&caller{members, 0}, connect(endpoints...), "long-"+name, recipe)()
	}
	fmt.Println("ready")
	var contenders sync.WaitGroup
	for name, recipe := range recipes {
		contest := &contest{name: name, recipe: recipe}
		for home := range members {
			contenders.Add(1)
			go func(home int) {
				defer contenders.Done()
				for caller := (&caller{members, home}); running.Err() == nil; {
					contest.takeTurn(caller)
					time.Sleep(50 * time.Millisecond)
					// Return to a member that was down, which may still believe that it leads.
					if answers(members[home]) {
						caller.current = home
					}
				}
			}(home)
		}
	}
	contenders.Wait()
}
