// Reads a stream through each node while another one dies. Arguments: the nodes' URLs (comma separated), a name.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"
)

const count = 2000

var answers = bufio.NewReader(os.Stdin)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func check(err error) { must(0, err) }

// order lets the test kill or start a node.
func order(line string) {
	fmt.Println(line)
	if must(answers.ReadString('\n')) != "done\n" {
		log.Fatal("no answer")
	}
}

func publish(url, name string) {
	connection := must(amqp.Dial(url))
	defer connection.Close()
	channel := must(connection.Channel())
	check(channel.Confirm(false))
	must(channel.QueueDeclare(name, true, false, false, false, amqp.Table{"x-queue-type": "stream"}))
	confirms := make([]*amqp.DeferredConfirmation, count)
	for i := range confirms {
		record := amqp.Publishing{Body: []byte(fmt.Sprint("record ", i))}
		confirms[i] = must(channel.PublishWithDeferredConfirmWithContext(context.Background(), "", name, false, false, record))
	}
	for _, confirm := range confirms {
		if !confirm.Wait() {
			log.Fatal("refused")
		}
	}
}

func read(url, name string, atHalf func()) {
	connection := must(amqp.Dial(url))
	defer connection.Close()
	channel := must(connection.Channel())
	check(channel.Qos(100, 0, false))
	records := must(channel.Consume(name, "", false, false, false, false, amqp.Table{"x-stream-offset": int64(0)}))
	for i := 0; i < count; i++ {
		record, isOpen := <-records
		if !isOpen || string(record.Body) != fmt.Sprint("record ", i) || record.Headers["x-stream-offset"] != int64(i) {
			log.Fatal("wrong record ", i, ": ", string(record.Body), record.Headers)
		}
		check(record.Ack(false))
		if i == count/2 {
			atHalf()
		}
	}
}

func main() {
	urls, name := strings.Split(os.Args[1], ","), os.Args[2]
	publish(urls[0], name)
	fmt.Println("published")
	for i, url := range urls {
		read(url, name, func() { order(fmt.Sprint("kill ", (i+1)%len(urls)+1)) })
		fmt.Println("read through node", i+1)
		order("start 1")
	}
	connection := must(amqp.Dial(urls[0]))
	must(must(connection.Channel()).QueueDelete(name, false, false, false))
	check(connection.Close())
	fmt.Println("deleted")
}
