package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/synadia-io/orbit.go/jetstreamext"
)

const (
	timeout = time.Minute
	// Asynchronous publishing pauses while so many messages wait for their acknowledgements.
	pendingMax = 4000
	// Fast batch publishing asks for an acknowledgement after so many messages, and pauses while so many acknowledgements are due.
	messagesPerAck, outstandingAcksMax = 500, 4
	// The default limit of a server for the messages of an atomic batch.
	atomicMessagesMax = 1000
	// A consumer asks for as many bytes in advance as the other clients do for a partition.
	prefetchBytes = 4 << 20
)

// stream stands for a partition. Its name is also its only subject.
type stream struct {
	name string
	// The connection to the stream's leader, which spares each message a hop between servers.
	leader jetstream.JetStream
}

func connect(address string) jetstream.JetStream {
	connection, err := nats.Connect(address, nats.NoReconnect(),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { check("use the connection", err) }),
		nats.ClosedHandler(func(closed *nats.Conn) { fail("the connection to %s ended: %v", address, closed.LastError()) }))
	check("connect to "+address, err)
	server, err := jetstream.New(connection, jetstream.WithDefaultTimeout(timeout),
		jetstream.WithPublishAsyncMaxPending(pendingMax), jetstream.WithPublishAsyncTimeout(timeout))
	check("use JetStream", err)
	return server
}

func createStreams(addresses []string, count int) []stream {
	var servers []jetstream.JetStream
	for _, address := range addresses {
		servers = append(servers, connect(address))
	}
	streams := make([]stream, count)
	for index := range streams {
		name := fmt.Sprintf("bench-%d", index)
		// A new cluster refuses streams until its leader knows all servers.
		for deadline := time.Now().Add(timeout); ; time.Sleep(100 * time.Millisecond) {
			leader, err := createStream(servers, name)
			if err == nil {
				streams[index] = stream{name, leader}
				break
			}
			if time.Now().After(deadline) {
				check("create the stream "+name, err)
			}
		}
	}
	return streams
}

// createStream returns the stream's leader. It may be repeated.
func createStream(servers []jetstream.JetStream, name string) (jetstream.JetStream, error) {
	attempt, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	created, err := servers[0].CreateStream(attempt, jetstream.StreamConfig{
		Name: name, Storage: jetstream.FileStorage, Replicas: len(servers),
		AllowBatchPublish: true, AllowAtomicPublish: true})
	if err != nil {
		return nil, err
	}
	cluster := created.CachedInfo().Cluster
	for _, server := range servers {
		if len(servers) == 1 || cluster != nil && cluster.Leader == server.Conn().ConnectedServerName() {
			return server, nil
		}
	}
	return nil, fmt.Errorf("%s has no leader", name)
}

func (s stream) delete() {
	check("delete the stream "+s.name, s.leader.DeleteStream(context.Background(), s.name))
}

// publishFast stops after the count or at the deadline. It returns the number of messages when all are acknowledged.
func (s stream) publishFast(value []byte, count int, deadline time.Time) int {
	publisher, err := jetstreamext.NewFastPublisher(s.leader,
		jetstreamext.FastPublishFlowControl{Flow: messagesPerAck, MaxOutstandingAcks: outstandingAcksMax, AckTimeout: timeout},
		jetstreamext.WithFastPublisherErrorHandler(func(err error) { check("publish", err) }))
	check("start a batch", err)
	sent := 0
	for ; sent == 0 || sent < count && (sent%100 != 0 || time.Now().Before(deadline)); sent++ {
		_, err := publisher.Add(s.name, value)
		check("publish", err)
	}
	ack, err := publisher.Close(context.Background())
	check("end a batch", err)
	if int(ack.BatchSize) != sent {
		fail("%s has stored %d of %d messages", s.name, ack.BatchSize, sent)
	}
	return sent
}

// publishAtomic is like publishFast, but sends consecutive atomic batches of at most so many bytes.
func (s stream) publishAtomic(value []byte, count int, deadline time.Time, batchBytes int) int {
	message := &nats.Msg{Subject: s.name, Data: value}
	batch := slices.Repeat([]*nats.Msg{message}, min(max(1, batchBytes/len(value)), atomicMessagesMax))
	sent := 0
	for sent == 0 || sent < count && time.Now().Before(deadline) {
		ack, err := jetstreamext.PublishMsgBatch(context.Background(), s.leader, batch[:min(len(batch), count-sent)],
			jetstreamext.BatchFlowControl{AckFirst: false, AckTimeout: timeout})
		check("publish a batch", err)
		sent += int(ack.BatchSize)
	}
	return sent
}

// publishAsync waits only while too many acknowledgements are due.
func (s stream) publishAsync(value []byte) jetstream.PubAckFuture {
	future, err := s.leader.PublishAsync(s.name, value, jetstream.WithStallWait(timeout))
	check("publish", err)
	return future
}

func awaitAck(future jetstream.PubAckFuture) {
	select {
	case <-future.Ok():
	case err := <-future.Err():
		check("publish", err)
	}
}

// createConsumer makes a pull consumer that starts at the first message, and keeps its position only in one server's memory.
func (s stream) createConsumer() jetstream.Consumer {
	consumer, err := s.leader.CreateConsumer(context.Background(), s.name, jetstream.ConsumerConfig{
		AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: timeout})
	check("create a consumer of "+s.name, err)
	return consumer
}

// pull calls the function for each message, until the result is stopped.
func pull(consumer jetstream.Consumer, size int, received func()) jetstream.ConsumeContext {
	pulling, err := consumer.Consume(func(message jetstream.Msg) {
		if len(message.Data()) != size {
			fail("message of %d bytes instead of %d", len(message.Data()), size)
		}
		received()
	}, jetstream.PullMaxMessages(max(1, prefetchBytes/size)))
	check("consume", err)
	return pulling
}
