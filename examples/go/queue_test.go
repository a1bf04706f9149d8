package main

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestQueueRetriesInOrder(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	broker := startBroker(t)
	broker.run("topic", "create", "mails")
	broker.run("queue", "create", "mailers", "--topic", "mails", "--ordered")

	producer := broker.client(kgo.DefaultProduceTopic("mails"))
	welcome := kgo.KeyStringRecord("ann", "welcome")
	invoice := kgo.KeyStringRecord("ann", "invoice")
	check(t, producer.ProduceSync(ctx, welcome, invoice).FirstErr())

	worker := broker.client(kgo.ShareGroup("mailers"), kgo.ConsumeTopics("mails"))
	var sent []string
	for len(sent) < 2 {
		fetches := worker.PollFetches(ctx)
		check(t, fetches.Err())
		for job := range fetches.RecordsAll() {
			mail := string(job.Value)
			fmt.Printf("%s, attempt %d\n", mail, job.DeliveryCount())
			if mail == "welcome" && job.DeliveryCount() == 1 {
				job.Ack(kgo.AckRelease)
			} else {
				sent = append(sent, mail)
				job.Ack(kgo.AckAccept)
			}
		}
	}

	if !slices.Equal(sent, []string{"welcome", "invoice"}) {
		t.Errorf("sent %q, want the welcome and then the invoice", sent)
	}
}
