// Writes through go-redis, as ../program.ts describes.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

func connect() redis.UniversalClient {
	words := strings.Fields(os.Getenv("GROUP"))
	name, nodes := words[0], words[1:]
	if os.Getenv("MODE") == "cluster" {
		return redis.NewClusterClient(&redis.ClusterOptions{Addrs: nodes, ClusterStateReloadInterval: 5 * time.Second})
	}
	database, err := strconv.Atoi(os.Getenv("DATABASE"))
	if err != nil {
		log.Fatal(err)
	}
	return redis.NewFailoverClient(&redis.FailoverOptions{MasterName: name, SentinelAddrs: nodes, DB: database})
}

func main() {
	client := connect()
	ttl := &redis.HSetEXOptions{ExpirationType: redis.HSetEXExpirationEX, ExpirationVal: 3600}
	for number := 0; ; number++ {
		key, field := fmt.Sprintf("%s:%d", os.Getenv("PREFIX"), number%16), strconv.Itoa(number)
		if err := client.HSetEXWithArgs(context.Background(), key, ttl, field, field).Err(); err != nil {
			log.Print(err)
		} else {
			fmt.Println(number)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
