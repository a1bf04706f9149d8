package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

type franzGo struct{ broker string }

func (c franzGo) connect(options ...kgo.Opt) *kgo.Client {
	options = append(options, franzLogin()...)
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.broker))...)
	check(err)
	return client
}

func (c franzGo) create(topic string) {
	_, err := kadm.NewClient(c.connect()).CreateTopic(context.Background(), 6, 1, nil, topic)
	check(err)
}

func (c franzGo) produce(topic, codec string, records <-chan record) {
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	client := c.connect(kgo.ProducerBatchCompression(codecs[codec]))
	for it := range records {
		sent := &kgo.Record{Topic: topic, Key: it.key, Value: it.value}
		for _, header := range it.headers {
			sent.Headers = append(sent.Headers, kgo.RecordHeader{Key: header.name, Value: header.value})
		}
		client.Produce(context.Background(), sent, func(_ *kgo.Record, err error) { check(err) })
	}
	check(client.Flush(context.Background()))
}

func (c franzGo) consume(ctx context.Context, topic, group string, show func(int, record)) {
	client := c.connect(
		kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group),
		kgo.SessionTimeout(10*time.Second), kgo.AutoCommitInterval(500*time.Millisecond),
	)
	poll(ctx, client, show)
}

func (c franzGo) listen(ctx context.Context, topics, words []string, show func(int, record)) {
	options := []kgo.Opt{kgo.ConsumeTopics(topics...), kgo.ConsumerGroup(topics[0]), kgo.MetadataMaxAge(metadataAge)}
	if slices.Contains(words, "uncommitted") {
		options = append(options, kgo.DisableAutoCommit())
	}
	if slices.Contains(words, "latest") {
		options = append(options, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	}
	poll(ctx, c.connect(options...), show)
}

func poll(ctx context.Context, client *kgo.Client, show func(int, record)) {
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(read *kgo.Record) {
			it := record{key: read.Key, value: read.Value}
			for _, pair := range read.Headers {
				it.headers = append(it.headers, header{pair.Key, pair.Value})
			}
			show(int(read.Partition), it)
		})
	}
}

// A session commits the offsets of the records that it has polled.
func (c franzGo) transact(topic string, transactions []transaction, count int) (values []string) {
	ctx, committed := context.Background(), kgo.FetchIsolationLevel(kgo.ReadCommitted())
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(c.broker), kgo.TransactionalID(topic), kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), committed,
	)
	check(err)
	defer session.Close()
	for _, it := range transactions {
		for it.offset > 0 && session.PollRecords(ctx, 1).NumRecords() == 0 {
		}
		check(session.Begin())
		check(session.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(it.value)}).FirstErr())
		_, err := session.End(ctx, kgo.TransactionEndTry(it.commits))
		check(err)
	}
	reader := c.connect(kgo.ConsumeTopics(topic), committed)
	for len(values) < count {
		reader.PollFetches(ctx).EachRecord(func(read *kgo.Record) { values = append(values, string(read.Value)) })
	}
	return values
}

func (c franzGo) admin(topic string) {
	ctx, client := context.Background(), kadm.NewClient(c.connect())
	partitions, err := client.UpdatePartitions(ctx, 8, topic)
	check(err)
	check(partitions.Error())
	topics, err := client.ListTopics(ctx, topic)
	check(err)
	fmt.Println("partitions", len(topics[topic].Partitions))
	retention := "3600000"
	altered, err := client.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: &retention}}, topic)
	check(err)
	check(altered[0].Err)
	configs, err := client.DescribeTopicConfigs(ctx, topic)
	check(err)
	for _, config := range configs[0].Configs {
		if config.Key == "retention.ms" {
			fmt.Println("retention.ms", *config.Value)
		}
	}
	offsets, err := client.FetchOffsets(ctx, topic)
	check(err)
	var committed int64
	offsets.Each(func(it kadm.OffsetResponse) { committed += it.At })
	fmt.Println("committed", committed)
	_, err = client.DeleteGroup(ctx, topic)
	check(err)
	fmt.Println("group deleted")
	_, err = client.DeleteTopic(ctx, topic)
	check(err)
	fmt.Println("topic deleted")
}
