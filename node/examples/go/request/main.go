// Requests the price of the product on the command line, and waits up to 10 seconds for the reply.
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

func main() {
	product, correlationID := os.Args[1], rand.Text()

	connection, err := amqp.Dial(cmp.Or(os.Getenv("AMQP_URL"), "amqp://guest:guest@127.0.0.1:5672"))
	check(err)
	defer connection.Close()
	channel, err := connection.Channel()
	check(err)
	_, err = channel.QueueDeclare("prices", true, false, false, false, nil)
	check(err)
	check(channel.Confirm(false))

	// The broker chooses the name of the reply queue, and deletes the queue when this connection closes.
	replyQueue, err := channel.QueueDeclare("", false, false, true, false, nil)
	check(err)

	confirm, err := channel.PublishWithDeferredConfirm("", "prices", false, false, amqp.Publishing{
		Body:          []byte(product),
		ReplyTo:       replyQueue.Name,
		CorrelationId: correlationID,
		Expiration:    "10000",
	})
	check(err)
	if !confirm.Wait() {
		log.Fatal("the broker did not store the request")
	}

	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	replies, err := channel.ConsumeWithContext(ctx, replyQueue.Name, "", true, false, false, false, nil)
	check(err)
	for reply := range replies {
		if reply.CorrelationId == correlationID {
			fmt.Printf("Price of %s: %s\n", product, reply.Body)
			return
		}
	}
	fmt.Println("No reply within 10 seconds")
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
