// go-redis as a program of `redis-streams.test.ts`.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

const group, pause = "workers", 200 * time.Millisecond

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func read(client *redis.Client, key, consumer string, block time.Duration) ([]redis.XMessage, error) {
	args := redis.XReadGroupArgs{Group: group, Consumer: consumer, Streams: []string{key, ">"}, Block: block}
	streams, err := client.XReadGroup(ctx, &args).Result()
	if err != nil {
		return nil, err
	}
	return streams[0].Messages, nil
}

func claim(client *redis.Client, key, consumer string) ([]redis.XMessage, error) {
	args := redis.XAutoClaimArgs{Stream: key, Group: group, Consumer: consumer, Start: "0"}
	entries, _, err := client.XAutoClaim(ctx, &args).Result()
	return entries, err
}

func goRound(client *redis.Client, key string) {
	must(client.XGroupCreateMkStream(ctx, key, group, "$").Result())
	id := must(client.XAdd(ctx, &redis.XAddArgs{Stream: key, MaxLen: 1000, Values: []string{"state", "paid"}}).Result())
	fmt.Println("read", must(read(client, key, "first", 0))[0].Values["state"])
	rows := must(client.XPendingExt(ctx, &redis.XPendingExtArgs{Stream: key, Group: group, Start: "-", End: "+", Count: 9}).Result())
	fmt.Println("pending", must(client.XPending(ctx, key, group).Result()).Count, rows[0].Consumer)
	fmt.Println("claimed", must(claim(client, key, "second"))[0].Values["state"])
	groups := must(client.XInfoGroups(ctx, key).Result())
	fmt.Println("group", groups[0].Name, groups[0].Pending)
	consumers := must(client.XInfoConsumers(ctx, key, group).Result())
	fmt.Println("consumers", consumers[0].Name, consumers[1].Name)
	fmt.Println("length", must(client.XInfoStream(ctx, key).Result()).Length)
	fmt.Println("range", must(client.XRange(ctx, key, "-", "+").Result())[0].Values["state"])
	fmt.Println("tail", must(client.XReadStreams(ctx, key, "0").Result())[0].Messages[0].Values["state"])
	fmt.Println("acknowledged", must(client.XAck(ctx, key, group, id).Result()))
	if _, err := read(client, key, "first", 10*time.Millisecond); err == redis.Nil {
		fmt.Println("timed out")
	}
}

func work(client *redis.Client, key string) error {
	entries, err := claim(client, key, "worker")
	if err == nil && len(entries) == 0 {
		entries, err = read(client, key, "worker", 0)
	}
	if err != nil {
		return err
	}
	var ids []string
	for _, entry := range entries {
		fmt.Println("got", strings.TrimPrefix(entry.Values["job"].(string), "job-"))
		ids = append(ids, entry.ID)
	}
	return client.XAck(ctx, key, group, ids...).Err()
}

func main() {
	name, options := os.Args[1], must(redis.ParseURL(os.Args[2]))
	options.ReadTimeout = time.Minute
	client := redis.NewClient(options)
	goRound(client, name+":round")

	must(client.XGroupCreateMkStream(ctx, name, group, "$").Result())
	go func() {
		for {
			if err := work(client, name); err != nil {
				fmt.Println("failed", err)
				time.Sleep(pause)
			}
		}
	}()
	for number := 0; ; number++ {
		args := redis.XAddArgs{Stream: name, Values: []string{"job", fmt.Sprint("job-", number)}}
		if id, err := client.XAdd(ctx, &args).Result(); err == nil {
			fmt.Printf("pushed %d\nstored %[1]d %s\n", number, id)
		} else {
			fmt.Println("failed", err)
		}
		time.Sleep(pause)
	}
}
