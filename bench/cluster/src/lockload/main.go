// Command lockload acquires and releases locks as redis-py's Lock does, and prints the cycles per second.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"log"
	"net"
	"strings"
	"sync"
	"time"
)

const release = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('del', KEYS[1])"

type client struct {
	net.Conn
	replies *bufio.Reader
}

func connect(endpoint string) client {
	connection, err := net.Dial("tcp", endpoint)
	if err != nil {
		log.Fatal(err)
	}
	return client{connection, bufio.NewReader(connection)}
}

func (c client) line() string {
	line, err := c.replies.ReadString('\n')
	if err != nil {
		log.Fatal(err)
	}
	return strings.TrimSpace(line)
}

// expect sends a command and ends the program unless the reply begins with the given line.
func (c client) expect(wanted string, words ...string) {
	request := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		request += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
	}
	if _, err := c.Write([]byte(request)); err != nil {
		log.Fatal(err)
	}
	if reply := c.line(); reply != wanted {
		log.Fatalf("%s: expected %s, received %s", words[0], wanted, reply)
	}
}

func main() {
	endpoint := flag.String("endpoint", "127.0.0.1:6380", "the server's address")
	clients := flag.Int("clients", 50, "the number of connections, each with its own lock")
	cycles := flag.Int("cycles", 400, "the cycles of each client")
	flag.Parse()
	loader := connect(*endpoint)
	loader.expect("$40", "SCRIPT", "LOAD", release)
	sha := loader.line()
	var running sync.WaitGroup
	start := time.Now()
	for number := 0; number < *clients; number++ {
		running.Add(1)
		go func(key string) {
			defer running.Done()
			c := connect(*endpoint)
			for cycle := 0; cycle < *cycles; cycle++ {
				token := fmt.Sprint(cycle)
				c.expect("+OK", "SET", key, token, "NX", "PX", "60000")
				c.expect(":1", "EVALSHA", sha, "1", key, token)
			}
		}(fmt.Sprint("lock:", number))
	}
	running.Wait()
	fmt.Println(float64(*clients**cycles) / time.Since(start).Seconds())
}
