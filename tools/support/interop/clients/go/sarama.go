package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/IBM/sarama"
)

type saramaClient struct{ broker string }

// By default sarama gives up if no broker answers for 0.75 s.
func (c saramaClient) config() *sarama.Config {
	config := sarama.NewConfig()
	config.Metadata.Retry.Max = 100
	saramaLogin(config)
	return config
}

func (c saramaClient) client() sarama.ClusterAdmin {
	client, err := sarama.NewClusterAdmin([]string{c.broker}, c.config())
	check(err)
	return client
}

func (c saramaClient) create(topic string) {
	check(c.client().CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 6, ReplicationFactor: 1}, false))
}

func (c saramaClient) produce(topic, codec string, records <-chan record) {
	config := c.config()
	check(config.Producer.Compression.UnmarshalText([]byte(codec)))
	// The default partitioner does not choose the partitions that Java does.
	config.Producer.Partitioner = sarama.NewMurmur2Partitioner
	config.Producer.Idempotent, config.Net.MaxOpenRequests = true, 1
	config.Producer.RequiredAcks, config.Producer.Retry.Max = sarama.WaitForAll, 100
	producer, err := sarama.NewAsyncProducer([]string{c.broker}, config)
	check(err)
	go func() {
		for it := range records {
			sent := &sarama.ProducerMessage{Topic: topic}
			// A missing key or value is a missing encoder, not an empty one.
			if it.key != nil {
				sent.Key = sarama.ByteEncoder(it.key)
			}
			if it.value != nil {
				sent.Value = sarama.ByteEncoder(it.value)
			}
			for _, header := range it.headers {
				sent.Headers = append(sent.Headers, sarama.RecordHeader{Key: []byte(header.name), Value: header.value})
			}
			producer.Input() <- sent
		}
		producer.AsyncClose()
	}()
	for err := range producer.Errors() {
		check(err)
	}
}

// member is called by sarama with the partitions that are assigned to it.
type member struct {
	show func(int, record)
}

func (member) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (member) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for read := range claim.Messages() {
		it := record{key: read.Key, value: read.Value}
		for _, pair := range read.Headers {
			it.headers = append(it.headers, header{string(pair.Key), pair.Value})
		}
		m.show(int(read.Partition), it)
		session.MarkMessage(read, "")
	}
	return nil
}

func (c saramaClient) consume(ctx context.Context, topic, group string, show func(int, record)) {
	config := c.config()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Interval = 500 * time.Millisecond
	config.Consumer.Group.Session.Timeout = 10 * time.Second
	c.subscribe(ctx, []string{topic}, group, config, show)
}

func (c saramaClient) listen(ctx context.Context, topics, words []string, show func(int, record)) {
	config := sarama.NewConfig()
	config.Metadata.RefreshFrequency = metadataAge
	config.Consumer.Offsets.AutoCommit.Enable = !slices.Contains(words, "uncommitted")
	c.subscribe(ctx, topics, topics[0], config, show)
}

func (c saramaClient) subscribe(ctx context.Context, topics []string, group string, config *sarama.Config, show func(int, record)) {
	consumer, err := sarama.NewConsumerGroup([]string{c.broker}, group, config)
	check(err)
	defer consumer.Close()
	// Returns at each rebalance.
	for ctx.Err() == nil {
		check(consumer.Consume(ctx, topics, member{show}))
	}
}

func (c saramaClient) transact(topic string, transactions []transaction, count int) (values []string) {
	config := c.config()
	config.Producer.Idempotent, config.Net.MaxOpenRequests = true, 1
	config.Producer.RequiredAcks, config.Producer.Return.Successes = sarama.WaitForAll, true
	config.Producer.Transaction.ID, config.Consumer.IsolationLevel = topic, sarama.ReadCommitted
	producer, err := sarama.NewSyncProducer([]string{c.broker}, config)
	check(err)
	for _, it := range transactions {
		check(producer.BeginTxn())
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(it.value)})
		check(err)
		if it.offset > 0 {
			offsets := map[string][]*sarama.PartitionOffsetMetadata{topic: {{Offset: it.offset, LeaderEpoch: -1}}}
			check(producer.AddOffsetsToTxn(offsets, topic))
		}
		if it.commits {
			check(producer.CommitTxn())
		} else {
			check(producer.AbortTxn())
		}
	}
	consumer, err := sarama.NewConsumer([]string{c.broker}, config)
	check(err)
	partition, err := consumer.ConsumePartition(topic, 0, sarama.OffsetOldest)
	check(err)
	for len(values) < count {
		values = append(values, string((<-partition.Messages()).Value))
	}
	return values
}

func (c saramaClient) admin(topic string) {
	client := c.client()
	check(client.CreatePartitions(topic, 8, nil, false))
	topics, err := client.DescribeTopics([]string{topic})
	check(err)
	fmt.Println("partitions", len(topics[0].Partitions))
	retention := "3600000"
	change := map[string]sarama.IncrementalAlterConfigsEntry{"retention.ms": {Value: &retention}}
	check(client.IncrementalAlterConfig(sarama.TopicResource, topic, change, false))
	resource := sarama.ConfigResource{Type: sarama.TopicResource, Name: topic, ConfigNames: []string{"retention.ms"}}
	configs, err := client.DescribeConfig(resource)
	check(err)
	fmt.Println("retention.ms", configs[0].Value)
	offsets, err := client.ListConsumerGroupOffsets(topic, nil)
	check(err)
	var committed int64
	for _, partition := range offsets.Blocks[topic] {
		committed += partition.Offset
	}
	fmt.Println("committed", committed)
	check(client.DeleteConsumerGroup(topic))
	fmt.Println("group deleted")
	check(client.DeleteTopic(topic))
	fmt.Println("topic deleted")
}
