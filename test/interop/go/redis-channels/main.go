// go-redis as a program of `redis-channels.test.ts`.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func open(url string) *redis.Client {
	options := must(redis.ParseURL(url))
	options.ReadTimeout = time.Minute
	return redis.NewClient(options)
}

func main() {
	name, ctx := os.Args[1], context.Background()
	channel := name + ".news"
	for at, place := range []string{"survivor", "victim"} {
		client := open(os.Args[3+at])
		for way, subscriber := range map[string]*redis.PubSub{
			"name":    client.Subscribe(ctx, channel),
			"pattern": client.PSubscribe(ctx, name+".*"),
			"shard":   client.SSubscribe(ctx, channel),
		} {
			must(subscriber.Receive(ctx))
			go func(label string, messages <-chan *redis.Message) {
				for message := range messages {
					fmt.Println(label, message.Payload)
				}
			}(place+" "+way, subscriber.Channel())
		}
	}
	publisher := open(os.Args[2])
	for number := 0; ; number++ {
		if must(publisher.Publish(ctx, channel, number).Result())*must(publisher.SPublish(ctx, channel, number).Result()) == 0 {
			fmt.Println("unheard", number)
		}
		time.Sleep(250 * time.Millisecond)
	}
}
