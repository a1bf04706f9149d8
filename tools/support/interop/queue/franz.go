// A worker of workers.sh with franz-go's share consumer: franz BROKERS QUEUE
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var verdicts = map[byte]kgo.AckStatus{'a': kgo.AckAccept, 'r': kgo.AckRelease, 'x': kgo.AckReject}

func main() {
	brokers, queue := strings.Split(os.Args[1], ","), os.Args[2]
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ShareGroup(queue), kgo.ConsumeTopics(queue),
		kgo.ShareMaxRecords(5), kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)))
	if err != nil {
		log.Fatal(err)
	}
	for {
		fetches := client.PollFetches(context.Background())
		for _, failure := range fetches.Errors() {
			log.Printf("poll: %v", failure)
		}
		for record := range fetches.RecordsAll() {
			value, attempt := string(record.Value), int(record.DeliveryCount())
			plan := value[strings.LastIndex(value, ":")+1:]
			fmt.Println(time.Now().UnixMilli(), "franz-go", attempt, value)
			time.Sleep(20 * time.Millisecond)
			record.Ack(verdicts[plan[min(attempt, len(plan))-1]])
		}
	}
}
