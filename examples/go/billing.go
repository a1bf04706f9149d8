package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// billing bills each order, and publishes a mail for it. The producer is idempotent by default.
func billing(stop context.Context) error {
	limit, err := time.ParseDuration(cmp.Or(os.Getenv("MAX_POLL_INTERVAL_MS"), "300000") + "ms")
	if err != nil {
		return fmt.Errorf("MAX_POLL_INTERVAL_MS: %w", err)
	}
	client, err := connect(stop,
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
		// All work between two polls must fit into this time, so each poll takes only one order.
		kgo.RebalanceTimeout(limit),
		kgo.RecordDeliveryTimeout(2*time.Minute),
	)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()

	for stop.Err() == nil {
		for _, order := range poll(stop, client) {
			// A signal ends the polling, but not the order that is under way.
			if err := process(context.WithoutCancel(stop), client, order); err != nil {
				return err
			}
		}
		client.AllowRebalance()
	}
	return nil
}

func process(ctx context.Context, client *kgo.Client, order *kgo.Record) error {
	result := &kgo.Record{Topic: "mails", Key: order.Key, Value: order.Value}
	if err := bill(order); errors.Is(err, errInvalid) {
		log.Printf("setting aside %s: %v", order.Key, err)
		result.Topic = "invalid-orders"
	} else if err != nil {
		log.Printf("cannot bill %s: %v", order.Key, err)
		// The next poll returns the order again, and the group can rebalance in between.
		position := kgo.EpochOffset{Epoch: -1, Offset: order.Offset}
		client.SetOffsets(map[string]map[int32]kgo.EpochOffset{order.Topic: {order.Partition: position}})
		time.Sleep(time.Second)
		return nil
	}
	if err := client.ProduceSync(ctx, result).FirstErr(); err != nil {
		return fmt.Errorf("cannot publish to %s: %w", result.Topic, err)
	}
	if err := client.CommitRecords(ctx, order); err != nil {
		log.Printf("this order may be billed again: %v", err)
	}
	return nil
}

// bill stands for your work, which must be safe to repeat.
func bill(order *kgo.Record) error {
	if err := pretendToWork(order.Value); err != nil {
		return err
	}
	log.Printf("billed %s", order.Key)
	return nil
}
