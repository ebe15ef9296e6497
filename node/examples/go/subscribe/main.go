// Prints the events of the exchange "shop" that match a pattern. Arguments: queue name, pattern.
package main

import (
	"cmp"
	"fmt"
	"log"
	"os"

	amqp "github.com/rabbitmq/amqp091-go"
)

func main() {
	queue, pattern := os.Args[1], os.Args[2]

	connection, err := amqp.Dial(cmp.Or(os.Getenv("AMQP_URL"), "amqp://guest:guest@127.0.0.1:5672"))
	check(err)
	defer connection.Close()
	channel, err := connection.Channel()
	check(err)
	check(channel.ExchangeDeclare("shop", "topic", true, false, false, false, nil))
	_, err = channel.QueueDeclare(queue, true, false, false, false, nil)
	check(err)
	check(channel.QueueBind(queue, pattern, "shop", false, nil))
	check(channel.Qos(10, 0, false))
	fmt.Println("Subscribed to", pattern)

	events, err := channel.Consume(queue, "", false, false, false, false, nil)
	check(err)
	for event := range events {
		fmt.Printf("Received %s: %s\n", event.RoutingKey, event.Body)
		check(event.Ack(false))
	}
	log.Fatal("the connection was closed or the queue was deleted")
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
