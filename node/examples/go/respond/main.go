// Replies to each request in the queue "prices" with the price of a product.
package main

import (
	"cmp"
	"fmt"
	"log"
	"os"

	amqp "github.com/rabbitmq/amqp091-go"
)

var prices = map[string]string{"apples": "3.20", "pears": "4.10"}

func main() {
	connection, err := amqp.Dial(cmp.Or(os.Getenv("AMQP_URL"), "amqp://guest:guest@127.0.0.1:5672"))
	check(err)
	defer connection.Close()
	channel, err := connection.Channel()
	check(err)
	_, err = channel.QueueDeclare("prices", true, false, false, false, nil)
	check(err)
	check(channel.Confirm(false))
	check(channel.Qos(1, 0, false))
	fmt.Println("Waiting for requests")

	requests, err := channel.Consume("prices", "", false, false, false, false, nil)
	check(err)
	for request := range requests {
		product := string(request.Body)
		fmt.Println("Looking up", product)
		if request.ReplyTo != "" {
			price := cmp.Or(prices[product], "unknown")
			reply := amqp.Publishing{Body: []byte(price), CorrelationId: request.CorrelationId}
			confirm, err := channel.PublishWithDeferredConfirm("", request.ReplyTo, false, false, reply)
			check(err)
			if !confirm.Wait() {
				log.Fatal("the broker did not store the reply")
			}
		}
		check(request.Ack(false)) // only after the broker has confirmed the reply
	}
	log.Fatal("the connection was closed or the queue was deleted")
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
