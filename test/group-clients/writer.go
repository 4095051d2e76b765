// Adds numbers to a set through go-redis's Sentinel mode, and prints each one that is acknowledged.
package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	redis "gopkg.in/redis.v5"
)

func main() {
	group := strings.Fields(os.Getenv("GROUP"))
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: group[0], SentinelAddrs: group[1:]})
	for number := 0; ; number++ {
		if err := client.SAdd("go-redis", number).Err(); err != nil {
			fmt.Fprintln(os.Stderr, err)
		} else {
			fmt.Println(number)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
