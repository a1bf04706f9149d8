package main

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestGroupReadsAnOrder(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	broker := startBroker(t)
	broker.run("topic", "create", "orders")

	producer := broker.client(kgo.DefaultProduceTopic("orders"))
	record := kgo.KeyStringRecord("ann", "2 books")
	check(t, producer.ProduceSync(ctx, record).FirstErr())

	consumer := broker.client(
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit(),
	)
	var billed string
	for billed == "" {
		fetches := consumer.PollFetches(ctx)
		check(t, fetches.Err())
		for order := range fetches.RecordsAll() {
			fmt.Printf("%s: %s\n", order.Key, order.Value)
			billed = string(order.Value)
		}
		check(t, consumer.CommitUncommittedOffsets(ctx))
	}

	if billed != "2 books" {
		t.Errorf("billed %q, want 2 books", billed)
	}
}
