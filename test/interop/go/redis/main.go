// go-redis as a program of `redis.test.ts`.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

const pause = 100 * time.Millisecond

func main() {
	name, ctx := os.Args[1], context.Background()
	options, err := redis.ParseURL(os.Args[2])
	if err != nil {
		panic(err)
	}
	options.ReadTimeout = time.Minute
	client := redis.NewClient(options)
	transaction := client.TxPipeline()
	transaction.LPush(ctx, name, "\x00\xff\r\n")
	popped := transaction.RPop(ctx, name)
	if _, err := transaction.Exec(ctx); err != nil {
		panic(err)
	}
	fmt.Printf("committed %x\n", popped.Val())
	if client.BRPop(ctx, time.Second, name).Err() == redis.Nil {
		fmt.Println("timed out")
	}

	go func() {
		for {
			if job, err := client.BRPop(ctx, 0, name).Result(); err == nil {
				fmt.Println("got", job[1])
			} else {
				fmt.Println("failed", err)
				time.Sleep(pause)
			}
		}
	}()
	for number := 0; ; number++ {
		if err := client.LPush(ctx, name, number).Err(); err == nil {
			fmt.Println("pushed", number)
		} else {
			fmt.Println("failed", err)
		}
		time.Sleep(pause)
	}
}
