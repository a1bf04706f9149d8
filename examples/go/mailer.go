package main

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// mailer works on the queue `mailers`, one job at a time.
func mailer(stop context.Context) error {
	client, err := connect(stop,
		kgo.ShareGroup("mailers"),
		kgo.ConsumeTopics("mails"),
		// The locks of further jobs would run out while they wait.
		kgo.ShareMaxRecords(1),
		kgo.ShareMaxRecordsStrict(),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if err := results.Error(); err != nil {
				log.Printf("a job may run again: %v", err)
			}
		}),
	)
	if err != nil {
		return err
	}
	defer client.Close()

	for stop.Err() == nil {
		for _, job := range poll(stop, client) {
			job.Ack(work(client, job))
			flush(client)
		}
	}
	return nil
}

// work renews the lock until the job has ended.
func work(client *kgo.Client, job *kgo.Record) kgo.AckStatus {
	sent := make(chan error, 1)
	go func() { sent <- send(job) }()
	renewals := time.Tick(time.Until(job.AcquisitionDeadline()) / 3)
	for {
		select {
		case <-renewals:
			job.Ack(kgo.AckRenew)
			flush(client)
		case err := <-sent:
			if err == nil {
				return kgo.AckAccept
			}
			log.Printf("job %s has failed: %v", job.Key, err)
			if errors.Is(err, errInvalid) {
				return kgo.AckReject
			}
			return kgo.AckRelease
		}
	}
}

func flush(client *kgo.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := client.FlushAcks(ctx); err != nil {
		log.Printf("a job may run again: %v", err)
	}
}

// send stands for your work, which must be safe to repeat.
func send(job *kgo.Record) error {
	log.Printf("sending %s", job.Key)
	if err := pretendToWork(job.Value); err != nil {
		return err
	}
	log.Printf("sent %s", job.Key)
	return nil
}
