// An application of trial.py with franz-go: franz BROKERS TOPIC SWITCHES
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	keys  = 8
	pause = 250 * time.Millisecond
)

var topic = os.Args[2]

func main() {
	go whileConsuming("classic", func() { readInGroup("classic") })
	go whileConsuming("consumer", func() { readInGroup("consumer", kgo.ServerSideBalancer()) })
	go whileConsuming("assigned", readAlone)
	go whileConsuming("share", share)
	produce()
}

func connect(options ...kgo.Opt) *kgo.Client {
	brokers := kgo.SeedBrokers(strings.Split(os.Args[1], ",")...)
	logger := kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil))
	client, err := kgo.NewClient(append(options, brokers, logger)...)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func produce() {
	client := connect(kgo.AllowAutoTopicCreation())
	for number := 0; ; number++ {
		value := fmt.Sprintf("%d-%d", os.Getpid(), number)
		record := &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "key-%d", number%keys), Value: []byte(value)}
		client.Produce(context.Background(), record, func(_ *kgo.Record, err error) {
			if err != nil {
				fmt.Println("producer error", err)
			} else {
				fmt.Println("producer acknowledged", value)
			}
		})
		time.Sleep(pause)
	}
}

func readInGroup(role string, options ...kgo.Opt) {
	group := kgo.ConsumerGroup(topic + "-" + role)
	client := connect(append(options, group, kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())...)
	defer client.Close()
	read(role, client, func([]*kgo.Record) error { return client.CommitUncommittedOffsets(context.Background()) })
}

// Without a group, franz-go keeps no offsets: each start reads all records.
func readAlone() {
	client := connect(kgo.ConsumeTopics(topic))
	defer client.Close()
	read("assigned", client, nil)
}

func share() {
	refusals := make(chan error, 1)
	noteRefusal := func(_ *kgo.Client, results kgo.ShareAckResults) {
		if err := results.Error(); err != nil {
			select {
			case refusals <- err:
			default:
			}
		}
	}
	client := connect(kgo.ShareGroup(topic+"-share"), kgo.ConsumeTopics(topic), kgo.ShareAckCallback(noteRefusal))
	defer client.Close()
	read("share", client, func(records []*kgo.Record) error {
		for _, record := range records {
			record.Ack(kgo.AckAccept)
		}
		if err := client.FlushAcks(context.Background()); err != nil {
			return err
		}
		select {
		case err := <-refusals:
			return err
		default:
			return nil
		}
	})
}

func read(role string, client *kgo.Client, commit func([]*kgo.Record) error) {
	for isConsuming(role) {
		ctx, cancel := context.WithTimeout(context.Background(), 2*pause)
		fetches := client.PollFetches(ctx)
		cancel()
		for _, failure := range fetches.Errors() {
			if !errors.Is(failure.Err, context.DeadlineExceeded) {
				fmt.Println(role, "error", failure.Err)
			}
		}
		records := fetches.Records()
		if len(records) == 0 {
			continue
		}
		for _, record := range records {
			fmt.Println(role, "read", string(record.Value))
		}
		if commit == nil {
			continue
		}
		if err := commit(records); err != nil {
			fmt.Println(role, "error", err)
		} else {
			fmt.Println(role, "committed")
		}
	}
}

func whileConsuming(role string, consumer func()) {
	for ; ; time.Sleep(pause) {
		if isConsuming(role) {
			consumer()
			fmt.Println(role, "stopped")
		}
	}
}

func isConsuming(role string) bool {
	_, err := os.Stat(filepath.Join(os.Args[3], role))
	return err == nil
}
