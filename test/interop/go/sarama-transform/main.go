// Reads, transforms and writes in transactions with Sarama. kafka-transactions.test.ts describes the arguments and the output.
// After an error it takes a new producer, which ends the open transaction, and continues at the committed offsets.
package main

import (
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
)

var servers, source, name = strings.Split(os.Args[1], ","), os.Args[2], os.Args[3]
var partitions = []int32{0, 1, 2}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// follow returns the committed records of a topic.
func follow(topic string) chan *sarama.ConsumerMessage {
	config := sarama.NewConfig()
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.Retry.Backoff = 500 * time.Millisecond
	consumer, records := must(sarama.NewConsumer(servers, config)), make(chan *sarama.ConsumerMessage, 100)
	for _, partition := range partitions {
		go func() {
			for record := range must(consumer.ConsumePartition(topic, partition, sarama.OffsetOldest)).Messages() {
				records <- record
			}
		}()
	}
	return records
}

type transformer struct {
	admin    sarama.ClusterAdmin
	producer sarama.SyncProducer
	// Nil after an abort or an error.
	committed *sarama.OffsetFetchResponse
}

func (t *transformer) prepare() (err error) {
	if t.producer == nil {
		config := sarama.NewConfig()
		config.Producer.Transaction.ID = name
		config.Producer.Idempotent = true
		config.Producer.RequiredAcks = sarama.WaitForAll
		config.Producer.Return.Successes = true
		config.Producer.Retry.Max = 100
		config.Producer.Partitioner = sarama.NewManualPartitioner
		config.Net.MaxOpenRequests = 1
		if t.producer, err = sarama.NewSyncProducer(servers, config); err != nil {
			return err
		}
	}
	if t.committed != nil {
		return nil
	}
	if t.committed, err = t.admin.ListConsumerGroupOffsets(name, map[string][]int32{source: partitions}); err != nil {
		return err
	}
	for _, block := range t.committed.Blocks[source] {
		if block.Err != sarama.ErrNoError {
			return block.Err
		}
	}
	return nil
}

// transform returns the name of its last step.
func (t *transformer) transform(records []*sarama.ConsumerMessage, commits bool) (string, error) {
	if err := t.prepare(); err != nil {
		return "prepare", err
	}
	must(0, t.producer.BeginTxn())
	prefix := "aborted-"
	if commits {
		prefix = "out-"
	}
	var outputs []*sarama.ProducerMessage
	for _, record := range records {
		if record.Offset >= t.committed.GetBlock(source, record.Partition).Offset {
			value := sarama.StringEncoder(prefix + string(record.Value))
			outputs = append(outputs, &sarama.ProducerMessage{Topic: name, Partition: record.Partition, Value: value})
			must(0, t.producer.AddMessageToTxn(record, name, nil))
		}
	}
	if err := t.producer.SendMessages(outputs); err != nil {
		return "SendMessages", err.(sarama.ProducerErrors)[0].Err
	}
	if commits {
		return "CommitTxn", t.producer.CommitTxn()
	}
	t.committed = nil
	return "AbortTxn", t.producer.AbortTxn()
}

func main() {
	go func() {
		for record := range follow(name) {
			fmt.Println("read", record.Partition, string(record.Value))
		}
	}()
	t, inputs := transformer{admin: must(sarama.NewClusterAdmin(servers, sarama.NewConfig()))}, follow(source)
	var records []*sarama.ConsumerMessage
	for number := 0; ; number++ {
		for len(records) == 0 || len(inputs) > 0 {
			records = append(records, <-inputs)
		}
		commits := number%5 != 0
		if step, err := t.transform(records, commits); err != nil {
			fmt.Println("error", step, err)
			if t.producer != nil {
				go t.producer.Close()
			}
			t.producer, t.committed = nil, nil
			time.Sleep(200 * time.Millisecond)
		} else if commits {
			records = nil
		}
	}
}
