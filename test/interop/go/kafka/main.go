// Writes to a topic and reads it in a group, while nodes die. Arguments: the nodes' addresses (comma separated), a name.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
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

func main() {
	ctx := context.Background()
	servers, name := kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), os.Args[2]
	producer := must(kgo.NewClient(servers, kgo.DefaultProduceTopic(name), kgo.ProducerBatchCompression(kgo.ZstdCompression())))
	admin := kadm.NewClient(producer)
	must(admin.CreateTopic(ctx, 3, 3, nil, name))
	fmt.Println("created")

	for number := 0; number < count; number++ {
		record := &kgo.Record{Key: fmt.Append(nil, number%100), Value: fmt.Append(nil, number)}
		producer.Produce(ctx, record, func(_ *kgo.Record, err error) { check(err) })
		if number == count/3 {
			order("kill 1")
		}
	}
	check(producer.Flush(ctx))
	fmt.Println("produced")
	order("start 1")

	member := func() *kgo.Client {
		start := kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())
		return must(kgo.NewClient(servers, kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), start, kgo.DisableAutoCommit()))
	}
	found, isKilled := map[string]bool{}, false
	consumer := member()
	// A member that dials a stopped node several times gives up its partitions. Its next commit sends nothing, without an error, and it reads them again.
	var committed [3]int64
	for len(found) < count || committed[0]+committed[1]+committed[2] < count {
		consumer.PollFetches(ctx).EachRecord(func(record *kgo.Record) { found[string(record.Value)] = true })
		if len(found) > count/2 && !isKilled {
			isKilled = true
			order("kill 2")
		}
		check(consumer.CommitUncommittedOffsets(ctx))
		for partition, at := range consumer.CommittedOffsets()[name] {
			if max(at.Offset, 0) < committed[partition] {
				log.Fatal("a committed offset went back: ", committed[partition], " to ", at.Offset)
			}
			committed[partition] = max(at.Offset, 0)
		}
	}
	consumer.Close()
	fmt.Println("consumed")
	order("start 2")

	check(producer.ProduceSync(ctx, &kgo.Record{Value: []byte("last")}).FirstErr())
	late, rest, isThere := member(), 0, false
	for !isThere {
		late.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
			rest++
			isThere = isThere || string(record.Value) == "last"
		})
	}
	late.Close()
	if rest != 1 {
		log.Fatal("the group began anew: ", rest)
	}
	fmt.Println("continued")

	must(admin.DeleteTopics(ctx, name))
	fmt.Println("deleted")
	producer.Close()
}
