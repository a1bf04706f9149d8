package main

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

const (
	queueName = "workers"
	// As many unacknowledged messages for a stream as Kafka and Thalweg allow for a partition.
	locksMax = 2000
)

// queue has workers share the backlog of each stream, through a durable pull consumer with explicit acknowledgements.
func (b *bench) queue() string {
	for _, stream := range b.streams {
		_, err := stream.leader.CreateConsumer(context.Background(), stream.name, jetstream.ConsumerConfig{
			Durable: queueName, AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: locksMax})
		check("create a consumer of "+stream.name, err)
	}
	// Each worker has a connection of its own.
	address, _, _ := strings.Cut(b.text("address"), ",")
	workers := make([]jetstream.Consumer, b.number("workers"))
	for index := range workers {
		var err error
		workers[index], err = connect(address).Consumer(context.Background(), b.streams[index%len(b.streams)].name, queueName)
		check("find a consumer", err)
	}
	b.workOff(workers, b.publishAll(len(workers)*b.number("fetch"), time.Hour), timeout)
	return b.workOff(workers, b.publishAll(b.number("records"), time.Hour), b.measured)
}

// workOff stops after the backlog or after the time.
func (b *bench) workOff(workers []jetstream.Consumer, backlog int, limit time.Duration) string {
	var acknowledged atomic.Int64
	var isStopped atomic.Bool
	var running sync.WaitGroup
	fetch, before := b.number("fetch"), b.usage()
	for _, worker := range workers {
		running.Go(func() {
			for !isStopped.Load() {
				batch, err := worker.Fetch(fetch, jetstream.FetchMaxWait(time.Second))
				check("fetch", err)
				for message := range batch.Messages() {
					if len(message.Data()) != len(b.value) {
						fail("message of %d bytes instead of %d", len(message.Data()), len(b.value))
					}
					check("acknowledge", message.Ack())
					acknowledged.Add(1)
				}
				check("fetch", batch.Error())
			}
		})
	}
	for int(acknowledged.Load()) < backlog && time.Since(before.at) < limit {
		time.Sleep(time.Millisecond)
	}
	count := int(acknowledged.Load())
	figures := b.work(before, count, count)
	isStopped.Store(true)
	running.Wait()
	return figures
}
