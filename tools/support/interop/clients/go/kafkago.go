package main

import (
	"context"
	"fmt"
	"time"

	"github.com/segmentio/kafka-go"
)

type kafkaGo struct{ broker string }

// client has connections of its own: all others would share metadata that is up to six seconds old.
func (c kafkaGo) client() *kafka.Client {
	return &kafka.Client{Addr: kafka.TCP(c.broker), Transport: &kafka.Transport{}}
}

func (c kafkaGo) create(topic string) {
	topics := []kafka.TopicConfig{{Topic: topic, NumPartitions: 6, ReplicationFactor: 1}}
	response, err := c.client().CreateTopics(context.Background(), &kafka.CreateTopicsRequest{Topics: topics})
	check(err)
	check(response.Errors[topic])
}

func (c kafkaGo) produce(topic, codec string, records <-chan record) {
	var compression kafka.Compression
	if codec != "none" {
		check(compression.UnmarshalText([]byte(codec)))
	}
	producer := kafka.Writer{
		Addr: kafka.TCP(c.broker), Topic: topic, Compression: compression, RequiredAcks: kafka.RequireAll,
		Transport: &kafka.Transport{TLS: tlsConfig(), SASL: kafkaGoMechanism()},
		// By default keys do not matter.
		Balancer: kafka.Murmur2Balancer{},
		Async:    true, Completion: func(_ []kafka.Message, err error) { check(err) },
		BatchTimeout: 10 * time.Millisecond, MaxAttempts: 100,
	}
	for it := range records {
		sent := kafka.Message{Key: it.key, Value: it.value}
		for _, header := range it.headers {
			sent.Headers = append(sent.Headers, kafka.Header{Key: header.name, Value: header.value})
		}
		check(producer.WriteMessages(context.Background(), sent))
	}
	check(producer.Close())
}

func (c kafkaGo) consume(ctx context.Context, topic, group string, show func(int, record)) {
	consumer := kafka.NewReader(kafka.ReaderConfig{
		Brokers: []string{c.broker}, Topic: topic, GroupID: group, StartOffset: kafka.FirstOffset,
		SessionTimeout: 10 * time.Second, CommitInterval: 500 * time.Millisecond, MaxWait: 500 * time.Millisecond,
		Dialer: &kafka.Dialer{Timeout: 10 * time.Second, TLS: tlsConfig(), SASLMechanism: kafkaGoMechanism()},
		// By default kafka-go waits five seconds before it joins again.
		JoinGroupBackoff: time.Second,
	})
	defer consumer.Close()
	for ctx.Err() == nil {
		read, err := consumer.ReadMessage(ctx)
		// While the broker is away, errors come instead of records.
		if err != nil {
			continue
		}
		it := record{key: read.Key, value: read.Value}
		for _, pair := range read.Headers {
			it.headers = append(it.headers, header{pair.Key, pair.Value})
		}
		show(read.Partition, it)
	}
}

func (c kafkaGo) admin(topic string) {
	ctx, client := context.Background(), c.client()
	more := []kafka.TopicPartitionsConfig{{Name: topic, Count: 8}}
	created, err := client.CreatePartitions(ctx, &kafka.CreatePartitionsRequest{Topics: more})
	check(err)
	check(created.Errors[topic])
	metadata, err := c.client().Metadata(ctx, &kafka.MetadataRequest{Topics: []string{topic}})
	check(err)
	fmt.Println("partitions", len(metadata.Topics[0].Partitions))
	altered, err := client.IncrementalAlterConfigs(ctx, &kafka.IncrementalAlterConfigsRequest{
		Resources: []kafka.IncrementalAlterConfigsRequestResource{{
			ResourceType: kafka.ResourceTypeTopic, ResourceName: topic,
			Configs: []kafka.IncrementalAlterConfigsRequestConfig{{Name: "retention.ms", Value: "3600000"}},
		}},
	})
	check(err)
	check(altered.Resources[0].Error)
	configs, err := client.DescribeConfigs(ctx, &kafka.DescribeConfigsRequest{
		Resources: []kafka.DescribeConfigRequestResource{{
			ResourceType: kafka.ResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"retention.ms"},
		}},
	})
	check(err)
	fmt.Println("retention.ms", configs.Resources[0].ConfigEntries[0].ConfigValue)
	offsets, err := client.ConsumerOffsets(ctx, kafka.TopicAndGroup{Topic: topic, GroupId: topic})
	check(err)
	var committed int64
	for _, offset := range offsets {
		committed += max(offset, 0)
	}
	fmt.Println("committed", committed)
	groups, err := client.DeleteGroups(ctx, &kafka.DeleteGroupsRequest{GroupIDs: []string{topic}})
	check(err)
	check(groups.Errors[topic])
	fmt.Println("group deleted")
	topics, err := client.DeleteTopics(ctx, &kafka.DeleteTopicsRequest{Topics: []string{topic}})
	check(err)
	check(topics.Errors[topic])
	fmt.Println("topic deleted")
}
