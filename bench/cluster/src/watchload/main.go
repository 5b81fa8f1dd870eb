// watchload writes to etcd or kvhost while watchers follow all of the writes, and prints the events per
// second and the delivery latency as JSON. It uses each server's native protocol.
//
//	watchload -target etcd|kvhost -endpoint HOST:PORT [-watchers 1000] [-writers 16] [-writes 2000]
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"sort"
	"sync"
	"time"

	"kvhost/etcd/clientv3"
)

const (
	prefix                = "watched/"
	watchersPerConnection = 100
)

var little = binary.LittleEndian

// A connection either writes or watches.
type connection interface {
	put(key string, value []byte)
	// watch returns once the watches are open. It calls onValue from one goroutine for each watch at most.
	watch(count int, onValue func(watcher int, value []byte))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

type etcd struct{ client *clientv3.Client }

func (e etcd) put(key string, value []byte) {
	_, err := e.client.Put(context.Background(), key, string(value))
	check(err)
}

func (e etcd) watch(count int, onValue func(int, []byte)) {
	for watcher := 0; watcher < count; watcher++ {
		replies := e.client.Watch(context.Background(), prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		<-replies
		go func(watcher int) {
			for reply := range replies {
				check(reply.Err())
				for _, event := range reply.Events {
					onValue(watcher, event.Kv.Value)
				}
			}
		}(watcher)
	}
}

type kvhost struct{ *bufio.ReadWriter }

func dialKvhost(endpoint string) kvhost {
	socket, err := net.Dial("tcp", endpoint)
	check(err)
	k := kvhost{bufio.NewReadWriter(bufio.NewReaderSize(socket, 1<<16), bufio.NewWriter(socket))}
	k.WriteString("KVHTCP\r\n\x01\x00\x01\x00\x00\x00\x00\x00\x00\x00")
	k.read(int(little.Uint16(k.read(46)[44:])))
	return k
}

func (k kvhost) read(size int) []byte {
	if k.Reader.Buffered() < size {
		check(k.Flush())
	}
	data := make([]byte, size)
	_, err := io.ReadFull(k, data)
	check(err)
	return data
}

func (k kvhost) send(opcode uint16, id int, parts ...[]byte) {
	payload := bytes.Join(parts, nil)
	head := little.AppendUint32(nil, uint32(12+len(payload)))
	k.Write(little.AppendUint64(little.AppendUint32(head, uint32(opcode)), uint64(id)))
	k.Write(payload)
}

func (k kvhost) receive() (id int, payload []byte) {
	head := k.read(16)
	payload = k.read(int(little.Uint32(head)) - 12)
	if head[6] != 0 {
		log.Fatalf("the node reported an error: %q", payload)
	}
	return int(little.Uint64(head[8:])), payload
}

func counted(text string) []byte {
	return append(little.AppendUint32(nil, uint32(len(text))), text...)
}

func (k kvhost) put(key string, value []byte) {
	k.send(0x11, 1, []byte{1, 0, 0, 0, 1, 0}, counted(key), counted(string(value)), make([]byte, 4))
	k.receive()
}

func (k kvhost) watch(count int, onValue func(int, []byte)) {
	handles := make([][]byte, count)
	for watcher := range handles {
		k.send(0x30, 1, []byte{0}, counted(prefix), counted("watched0"), bytes.Repeat([]byte{0xff}, 8))
		_, reply := k.receive()
		handles[watcher] = reply[:8]
	}
	go func() {
		for watcher, handle := range handles {
			k.send(0x31, watcher+1, handle)
		}
		for {
			id, events := k.receive()
			k.send(0x31, id, handles[id-1])
			for len(events) > 0 {
				value := events[22+little.Uint32(events[18:]):]
				end := 4 + little.Uint32(value)
				if events[0] == 1 {
					onValue(id-1, value[4:end])
				}
				events = value[end:]
			}
		}
	}()
}

func main() {
	target := flag.String("target", "kvhost", "etcd or kvhost")
	endpoint := flag.String("endpoint", "", "HOST:PORT")
	watchers := flag.Int("watchers", 1000, "the number of watchers")
	writers := flag.Int("writers", 16, "the number of concurrent writers")
	writes := flag.Int("writes", 2000, "the number of writes, a multiple of -writers")
	flag.Parse()
	dial := func() connection {
		if *target != "etcd" {
			return dialKvhost(*endpoint)
		}
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}})
		check(err)
		return etcd{client}
	}
	origin := time.Now()
	latencies := make([][]time.Duration, *watchers)
	var complete sync.WaitGroup
	complete.Add(*watchers)
	for first := 0; first < *watchers; first += watchersPerConnection {
		own := latencies[first:]
		if len(own) > watchersPerConnection {
			own = own[:watchersPerConnection]
		}
		dial().watch(len(own), func(watcher int, value []byte) {
			own[watcher] = append(own[watcher], time.Since(origin)-time.Duration(little.Uint64(value)))
			if len(own[watcher]) == *writes {
				complete.Done()
			}
		})
	}
	begin := time.Now()
	for writer := 0; writer < *writers; writer++ {
		go func(writer int, c connection) {
			value := make([]byte, 100)
			for i := writer; i < *writes; i += *writers {
				little.PutUint64(value, uint64(time.Since(origin)))
				c.put(fmt.Sprint(prefix, i), value)
			}
		}(writer, dial())
	}
	complete.Wait()
	elapsed := time.Since(begin)
	var all []time.Duration
	for _, own := range latencies {
		all = append(all, own...)
	}
	sort.Slice(all, func(i, j int) bool { return all[i] < all[j] })
	fmt.Printf("{\"events_per_s\": %.0f, \"p50_ms\": %.3f, \"p99_ms\": %.3f}\n", float64(len(all))/elapsed.Seconds(),
		all[len(all)/2].Seconds()*1e3, all[len(all)*99/100].Seconds()*1e3)
}
