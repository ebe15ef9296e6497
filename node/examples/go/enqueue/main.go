// Adds one task to the queue "emails" for each address on the command line.
package main

import (
	"cmp"
	"fmt"
	"log"
	"os"

	amqp "github.com/rabbitmq/amqp091-go"
)

func main() {
	connection, err := amqp.Dial(cmp.Or(os.Getenv("AMQP_URL"), "amqp://guest:guest@127.0.0.1:5672"))
	check(err)
	defer connection.Close()
	channel, err := connection.Channel()
	check(err)
	_, err = channel.QueueDeclare("emails", true, false, false, false, amqp.Table{"x-queue-type": "quorum"})
	check(err)
	check(channel.Confirm(false))

	for _, address := range os.Args[1:] {
		task := amqp.Publishing{Body: []byte(address), DeliveryMode: amqp.Persistent}
		confirm, err := channel.PublishWithDeferredConfirm("", "emails", false, false, task)
		check(err)
		if !confirm.Wait() {
			log.Fatal("the broker did not store the task")
		}
		fmt.Println("Queued email to", address)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
