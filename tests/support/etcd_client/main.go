// etcd_client drives a cluster with etcd's own Go client until it gets SIGTERM.
//
//	etcd_client contend HOST:PORT…
//	etcd_client record HOST:PORT…
//
// It reports on stdout, and exits with 1 if it sees a violation itself.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"kvhost/etcd/clientv3"
)

func connect(endpoints ...string) *clientv3.Client {
	logging := zap.NewProductionConfig()
	logging.Level = zap.NewAtomicLevelAt(zap.ErrorLevel)
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, LogConfig: &logging,
		DialOptions: []grpc.DialOption{grpc.WithBackoffMaxDelay(200 * time.Millisecond)}})
	if err != nil {
		log.Fatal(err)
	}
	return client
}

// A caller sends its calls to one member, and moves to the next one after a failure.
type caller struct {
	members []*clientv3.Client
	current int
}

type call func(context.Context, *clientv3.Client) error

func (c *caller) try(timeout time.Duration, call call) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := call(ctx, c.members[c.current%len(c.members)])
	if err != nil {
		c.current++
		log.Print(err)
	}
	return err
}

// insist repeats a call until it succeeds. The test's time limit ends a cluster that stays down.
func (c *caller) insist(call call) {
	for timeout := 2 * time.Second; c.try(timeout, call) != nil; timeout += time.Second / 4 {
		time.Sleep(50 * time.Millisecond)
	}
}

func main() {
	commands := map[string]func(context.Context, []*clientv3.Client, []string){
		"contend": contend, "record": record}
	if len(os.Args) < 3 || commands[os.Args[1]] == nil {
		log.Fatal("usage: etcd_client contend|record HOST:PORT…")
	}
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var members []*clientv3.Client
	for _, endpoint := range os.Args[2:] {
		members = append(members, connect(endpoint))
	}
	commands[os.Args[1]](running, members, os.Args[2:])
	fmt.Println("done")
}
