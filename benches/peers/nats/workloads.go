package main

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sys/unix"
)

// sumOverStreams runs the function for all streams at the same time.
func (b *bench) sumOverStreams(run func(index int) int) int {
	var sum atomic.Int64
	var running sync.WaitGroup
	for index := range b.streams {
		running.Go(func() { sum.Add(int64(run(index))) })
	}
	running.Wait()
	return int(sum.Load())
}

// share is the number of records for each stream, which is at least one.
func (b *bench) share(records int) int { return max(1, records/len(b.streams)) }

// publishAll stops after the records or after the time, and returns the number of records that were acknowledged.
func (b *bench) publishAll(records int, limit time.Duration) int {
	deadline := time.Now().Add(limit)
	return b.sumOverStreams(func(index int) int {
		// A single server syncs an atomic batch once, but each message of a fast batch by itself.
		if b.text("flushed") == "yes" {
			return b.streams[index].publishAtomic(b.value, b.share(records), deadline, b.number("batch"))
		}
		return b.streams[index].publishFast(b.value, b.share(records), deadline)
	})
}

func (b *bench) produce() string {
	records := b.number("records")
	b.publishAll(records/4, b.warmUp)
	before := b.usage()
	sent := b.publishAll(records, b.measured)
	return b.work(before, sent, sent)
}

// consume measures the second of two passes.
func (b *bench) consume() string {
	records := b.number("records")
	b.publishAll(records, time.Hour)
	b.readAll(b.share(records))
	return b.readAll(b.share(records))
}

// readAll reads so many messages from each stream. The creation of the consumers is not measured.
func (b *bench) readAll(count int) string {
	var consumers []jetstream.Consumer
	for _, stream := range b.streams {
		consumers = append(consumers, stream.createConsumer())
	}
	before := b.usage()
	read := b.sumOverStreams(func(index int) int {
		received, done := 0, make(chan struct{})
		defer pull(consumers[index], len(b.value), func() {
			if received++; received == count {
				close(done)
			}
		}).Stop()
		<-done
		return count
	})
	return b.work(before, read, read)
}

func (b *bench) untilAcknowledged() string {
	stream := b.streams[0]
	return b.oneAtATime(func() {
		_, err := stream.leader.Publish(context.Background(), stream.name, b.value)
		check("publish", err)
	})
}

func (b *bench) untilRead() string {
	stream, arrived := b.streams[0], make(chan struct{}, 1)
	defer pull(stream.createConsumer(), len(b.value), func() { arrived <- struct{}{} }).Stop()
	return b.oneAtATime(func() {
		future := stream.publishAsync(b.value)
		select {
		case <-arrived:
		case err := <-future.Err():
			check("publish", err)
		}
	})
}

// oneAtATime starts the next exchange when the previous exchange has ended.
func (b *bench) oneAtATime(exchange func()) string {
	for started := time.Now(); time.Since(started) < b.warmUp; {
		exchange()
	}
	var latencies []time.Duration
	before := b.usage()
	for sent := time.Now(); sent.Sub(before.at) < b.measured; sent = time.Now() {
		exchange()
		latencies = append(latencies, time.Since(sent))
	}
	return b.work(before, len(latencies), len(latencies)) + percentiles(latencies)
}

// atRate counts latency from the moment at which a record was due, whenever it was sent. The achieved rate counts the
// acknowledgements that arrive while the measured records are sent: it is below the offered rate if a backlog grows.
func (b *bench) atRate() string {
	if len(b.streams) != 1 {
		fail("the workload rate needs partitions=1, because it awaits the acknowledgements in order")
	}
	interval := time.Second / time.Duration(b.number("rate"))
	warm, measured := int(b.warmUp/interval), max(1, int(b.measured/interval))
	futures := make(chan jetstream.PubAckFuture, warm+measured)
	latencies := make([]time.Duration, warm+measured)
	started := time.Now()
	due := func(index int) time.Time { return started.Add(time.Duration(index) * interval) }

	var acknowledged atomic.Int64
	var collecting sync.WaitGroup
	collecting.Go(func() {
		for index := range latencies {
			awaitAck(<-futures)
			latencies[index] = time.Since(due(index))
			acknowledged.Add(1)
		}
	})
	var before usage
	var acknowledgedBefore int64
	for index := range latencies {
		if index == warm {
			before, acknowledgedBefore = b.usage(), acknowledged.Load()
		}
		sleepUntil(due(index))
		futures <- b.streams[0].publishAsync(b.value)
	}
	work := b.work(before, int(acknowledged.Load()-acknowledgedBefore), measured)
	collecting.Wait()
	return work + percentiles(latencies[warm:])
}

// sleepUntil avoids Go's timers, which can be a millisecond late. That delay would count as latency.
func sleepUntil(moment time.Time) {
	for early := time.Until(moment); early > 0; early = time.Until(moment) {
		pause := unix.NsecToTimespec(early.Nanoseconds())
		// The only possible error is an interruption, after which the loop sleeps again.
		_ = unix.Nanosleep(&pause, nil)
	}
}
