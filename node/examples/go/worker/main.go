// Processes the tasks in the queue "emails". The optional argument is a mail domain that is down.
package main

import (
	"cmp"
	"fmt"
	"log"
	"os"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"
)

func sendEmail(address string) error {
	if len(os.Args) > 1 && strings.HasSuffix(address, "@"+os.Args[1]) {
		return fmt.Errorf("%s is down", os.Args[1])
	}
	fmt.Println("Sent email to", address)
	return nil
}

func main() {
	connection, err := amqp.Dial(cmp.Or(os.Getenv("AMQP_URL"), "amqp://guest:guest@127.0.0.1:5672"))
	check(err)
	defer connection.Close()
	channel, err := connection.Channel()
	check(err)
	_, err = channel.QueueDeclare("emails", true, false, false, false, amqp.Table{"x-queue-type": "quorum"})
	check(err)
	check(channel.Qos(1, 0, false)) // one task at a time

	tasks, err := channel.Consume("emails", "", false, false, false, false, nil)
	check(err)
	for task := range tasks {
		address := string(task.Body)
		if err := sendEmail(address); err != nil {
			failures, _ := task.Headers["x-delivery-count"].(int64)
			fmt.Printf("Attempt %d for %s failed: %v\n", failures+1, address, err)
			check(task.Reject(true)) // requeue the task for a retry
			continue
		}
		check(task.Ack(false)) // only after the work is done
	}
	log.Fatal("the connection was closed or the queue was deleted")
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
