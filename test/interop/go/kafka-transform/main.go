// Reads, transforms and writes in transactions with franz-go. kafka-transactions.test.ts describes the arguments and the output.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx, source, name := context.Background(), os.Args[2], os.Args[3]
	common := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.MetadataMinAge(500 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	}
	reader := must(kgo.NewClient(append(common, kgo.ConsumeTopics(name))...))
	go func() {
		for {
			for _, record := range reader.PollFetches(ctx).Records() {
				fmt.Println("read", record.Partition, string(record.Value))
			}
		}
	}()

	if os.Getenv("GROUP_PROTOCOL") == "consumer" {
		common = append(common, kgo.ServerSideBalancer())
	}
	session := must(kgo.NewGroupTransactSession(append(common,
		kgo.TransactionalID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics(source), kgo.SessionTimeout(10*time.Second))...))
	for number := 0; ; {
		records := session.PollFetches(ctx).Records()
		if len(records) == 0 {
			continue
		}
		commits, prefix := number%5 != 0, "aborted-"
		if number++; commits {
			prefix = "out-"
		}
		var outputs []*kgo.Record
		for _, record := range records {
			outputs = append(outputs, &kgo.Record{Topic: name, Partition: record.Partition, Value: []byte(prefix + string(record.Value))})
		}
		must(0, session.Begin())
		must(0, session.ProduceSync(ctx, outputs...).FirstErr())
		if must(session.End(ctx, kgo.TransactionEndTry(commits))) != commits {
			fmt.Println("error the session has aborted in place of a commit")
		}
	}
}
