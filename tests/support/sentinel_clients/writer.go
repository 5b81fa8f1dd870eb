// As writer.py, through go-redis, without a login or TLS.
//
// go-redis 5 panics in a goroutine of its own if its Sentinel dies and the new subscription fails,
// because it then removes one connection from its pool twice. So a child process writes, and it is
// started once more after that panic. Any other exit ends the program.
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	redis "gopkg.in/redis.v5"
)

func write(first int) {
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:    os.Args[1],
		SentinelAddrs: os.Args[3:],
	})
	for number := first; ; number++ {
		if err := client.Set(fmt.Sprint(os.Args[2], number), "v", 0).Err(); err != nil {
			fmt.Println("failed:", err)
		} else {
			fmt.Printf("written %d %.3f\n", number, float64(time.Now().UnixMilli())/1000)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func main() {
	if first, err := strconv.Atoi(os.Getenv("FIRST_NUMBER")); err == nil {
		write(first)
	}
	// The second child writes other keys, so that it cannot hide a lost write.
	for _, first := range []string{"0", "1000000"} {
		var stderr strings.Builder
		child := exec.Command(os.Args[0], os.Args[1:]...)
		child.Env = append(os.Environ(), "FIRST_NUMBER="+first)
		child.Stdout, child.Stderr = os.Stdout, io.MultiWriter(os.Stderr, &stderr)
		err := child.Run()
		if !strings.Contains(stderr.String(), "(*StickyConnPool).removeUpstream") {
			log.Fatal("the writer has exited: ", err)
		}
	}
	log.Fatal("go-redis has panicked twice")
}
