// As writer.py, through go-redis, without a login or TLS.
package main

import (
	"fmt"
	"os"
	"time"

	redis "gopkg.in/redis.v5"
)

func main() {
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:    os.Args[1],
		SentinelAddrs: os.Args[3:],
	})
	for number := 0; ; number++ {
		if err := client.Set(fmt.Sprint(os.Args[2], number), "v", 0).Err(); err != nil {
			fmt.Println("failed:", err)
		} else {
			fmt.Printf("written %d %.3f\n", number, float64(time.Now().UnixMilli())/1000)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
