// Prints the records of the topic "payments" until Ctrl-C. The argument is the consumer group.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	brokers := strings.Split(cmp.Or(os.Getenv("KAFKA_BROKERS"), "127.0.0.1:9092"), ",")
	client, err := kgo.NewClient(
		kgo.SeedBrokers(brokers...),
		kgo.ConsumerGroup(os.Args[1]),
		kgo.ConsumeTopics("payments"),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), // a new group starts at the oldest record
		kgo.DisableAutoCommit(),
	)
	check(err)
	defer client.Close() // leaves the group

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	for {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			return
		}
		check(fetches.Err())
		for record := range fetches.RecordsAll() {
			fmt.Printf("Offset %d: %s %s\n", record.Offset, record.Key, record.Value)
		}
		check(client.CommitUncommittedOffsets(context.Background())) // only after the work is done
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
