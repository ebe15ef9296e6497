// RabbitMQ's client and go-amqp as a program of `amqp10-clients.test.ts`.
package main

import (
	"context"
	"fmt"
	"os"
	"time"
)

var ctx = context.Background()
var url = "amqp://guest:guest@" + os.Args[1]

func main() {
	go runRabbit("rabbitmq-go")
	runAzure("go-amqp")
}

// The function send panics unless the broker accepts the message; take prints a message and accepts it.
func count(name string, connect func() (send func(body []byte), take func())) {
	number := 0
	untilFailure := func() {
		defer func() { fmt.Println(name, "failed", recover()) }()
		send, take := connect()
		for {
			number++
			send(fmt.Append(nil, number))
			fmt.Println(name, "accepted", number)
			if number > 20 {
				take()
				time.Sleep(50 * time.Millisecond)
			}
		}
	}
	for {
		untilFailure()
		time.Sleep(100 * time.Millisecond)
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
