package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// billing bills each order, and publishes a mail for it. The producer is idempotent by default.
func billing(stop context.Context) error {
	client, err := connect(stop,
		kgo.ConsumerGroup("billing"),
		kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
		kgo.RecordDeliveryTimeout(2*time.Minute),
	)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()

	// A signal ends the polling, but not the orders that are under way.
	ctx := context.WithoutCancel(stop)
	for stop.Err() == nil {
		orders := poll(stop, client, 100)
		var mails []*kgo.Record
		for _, order := range orders {
			if err := bill(order); err != nil {
				return fmt.Errorf("cannot bill %s: %w", order.Key, err)
			}
			mails = append(mails, &kgo.Record{Topic: "mails", Key: order.Key, Value: order.Value})
		}
		if err := client.ProduceSync(ctx, mails...).FirstErr(); err != nil {
			return fmt.Errorf("cannot publish a mail: %w", err)
		}
		if err := client.CommitRecords(ctx, orders...); err != nil {
			log.Printf("these orders may be billed again: %v", err)
		}
		client.AllowRebalance()
	}
	return nil
}

// bill stands for your work, which must be safe to repeat.
func bill(order *kgo.Record) error {
	time.Sleep(20 * time.Millisecond)
	log.Printf("billed %s", order.Key)
	return nil
}
