// Appends records to the topic "payments". Arguments: key, then one value for each record.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	key, values := os.Args[1], os.Args[2:]

	// By default this client is idempotent and uses acks=all.
	brokers := strings.Split(cmp.Or(os.Getenv("KAFKA_BROKERS"), "127.0.0.1:9092"), ",")
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.DefaultProduceTopic("payments"))
	check(err)
	defer client.Close()

	for _, value := range values {
		record, err := client.ProduceSync(context.Background(), kgo.KeyStringRecord(key, value)).First()
		check(err)
		fmt.Printf("Stored at offset %d: %s %s\n", record.Offset, key, value)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
