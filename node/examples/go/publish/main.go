// Publishes one event to the exchange "shop". Arguments: routing key, body.
package main

import (
	"cmp"
	"fmt"
	"log"
	"os"

	amqp "github.com/rabbitmq/amqp091-go"
)

func main() {
	routingKey, body := os.Args[1], os.Args[2]

	connection, err := amqp.Dial(cmp.Or(os.Getenv("AMQP_URL"), "amqp://guest:guest@127.0.0.1:5672"))
	check(err)
	defer connection.Close()
	channel, err := connection.Channel()
	check(err)
	check(channel.ExchangeDeclare("shop", "topic", true, false, false, false, nil))
	check(channel.Confirm(false))

	event := amqp.Publishing{Body: []byte(body), DeliveryMode: amqp.Persistent}
	confirm, err := channel.PublishWithDeferredConfirm("shop", routingKey, false, false, event)
	check(err)
	if !confirm.Wait() {
		log.Fatal("the broker did not store the event")
	}
	fmt.Printf("Published %s: %s\n", routingKey, body)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
