// Writes to a topic and reads it in a group with Sarama, while nodes die. Arguments: the nodes' addresses (comma separated), a name.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/IBM/sarama"
)

const count = 3000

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

// reader is a member of a group that hands its records on.
type reader struct{ records chan string }

func (reader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (reader) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (r reader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for record := range claim.Messages() {
		r.records <- string(record.Value)
		session.MarkMessage(record, "")
	}
	return nil
}

// read calls take for each record until that returns true.
func read(servers []string, config *sarama.Config, name string, take func(value string) bool) {
	group := must(sarama.NewConsumerGroup(servers, name, config))
	ctx, cancel := context.WithCancel(context.Background())
	member, ended := reader{make(chan string)}, make(chan struct{})
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			if err := group.Consume(ctx, []string{name}, member); err != nil && !errors.Is(err, context.Canceled) {
				log.Print(err)
			}
		}
	}()
	for !take(<-member.records) {
	}
	cancel()
	for isOver := false; !isOver; {
		select {
		case <-member.records:
		case <-ended:
			isOver = true
		}
	}
	// A member tries once to leave, and a restarted node may just have taken the group back.
	if err := group.Close(); !errors.Is(err, sarama.ErrNotCoordinatorForConsumer) {
		check(err)
	}
}

func main() {
	servers, name := strings.Split(os.Args[1], ","), os.Args[2]
	config := sarama.NewConfig()
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Retry.Max = 100
	config.Net.MaxOpenRequests = 1
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	// By default Sarama drops the offsets of its last commit if the coordinator moves for more than a second.
	config.Consumer.Offsets.Retry.Max = 100
	admin := must(sarama.NewClusterAdmin(servers, config))
	check(admin.CreateTopic(name, &sarama.TopicDetail{NumPartitions: 3, ReplicationFactor: 3}, false))
	fmt.Println("created")

	producer, stored := must(sarama.NewAsyncProducer(servers, config)), make(chan struct{})
	go func() {
		for range count {
			select {
			case <-producer.Successes():
			case err := <-producer.Errors():
				log.Fatal(err)
			}
		}
		close(stored)
	}()
	for number := range count {
		key, value := sarama.StringEncoder(fmt.Sprint(number%100)), sarama.StringEncoder(fmt.Sprint(number))
		producer.Input() <- &sarama.ProducerMessage{Topic: name, Key: key, Value: value}
		if number == count/3 {
			order("kill 1")
		}
	}
	<-stored
	fmt.Println("produced")
	order("start 1")

	found, isKilled := map[string]bool{}, false
	read(servers, config, name, func(value string) bool {
		found[value] = true
		if len(found) > count/2 && !isKilled {
			isKilled = true
			order("kill 2")
		}
		return len(found) == count
	})
	fmt.Println("consumed")
	order("start 2")

	producer.Input() <- &sarama.ProducerMessage{Topic: name, Value: sarama.StringEncoder("last")}
	<-producer.Successes()
	rest := 0
	read(servers, config, name, func(value string) bool {
		rest++
		return value == "last"
	})
	if rest > 1 {
		log.Fatal("the group began anew: ", rest)
	}
	fmt.Println("continued")

	check(admin.DeleteTopic(name))
	check(producer.Close())
	check(admin.Close())
	fmt.Println("deleted")
}
