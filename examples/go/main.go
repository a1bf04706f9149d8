// The service: `shop billing` or `shop mailer`.
package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// errInvalid means that no further attempt can help. Any other error may pass, so its work is
// tried again.
var errInvalid = errors.New("invalid record")

func main() {
	stop, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer cancel()
	err := errors.New("usage: shop billing|mailer")
	switch strings.Join(os.Args[1:], " ") {
	case "billing":
		err = billing(stop)
	case "mailer":
		err = mailer(stop)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// connect fails if no broker answers, or the login is refused.
func connect(ctx context.Context, options ...kgo.Opt) (*kgo.Client, error) {
	brokers := strings.Split(cmp.Or(os.Getenv("BROKERS"), "127.0.0.1:9092"), ",")
	logger := kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)
	options = append(options, kgo.SeedBrokers(brokers...), kgo.WithLogger(logger))
	if user := os.Getenv("BROKER_USER"); user != "" {
		config := new(tls.Config)
		if file := os.Getenv("BROKER_CA_FILE"); file != "" {
			pem, err := os.ReadFile(file)
			if err != nil {
				return nil, err
			}
			config.RootCAs = x509.NewCertPool()
			if !config.RootCAs.AppendCertsFromPEM(pem) {
				return nil, fmt.Errorf("%s has no certificate", file)
			}
		}
		login := scram.Auth{User: user, Pass: os.Getenv("BROKER_PASSWORD")}
		options = append(options, kgo.DialTLSConfig(config), kgo.SASL(login.AsSha512Mechanism()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	return client, client.Ping(ctx)
}

// poll returns at most one record. It only logs errors, from which the client recovers by itself.
func poll(stop context.Context, client *kgo.Client) []*kgo.Record {
	fetches := client.PollRecords(stop, 1)
	if err := fetches.Err(); err != nil && stop.Err() == nil {
		log.Printf("cannot poll: %v", err)
	}
	return fetches.Records()
}

// pretendToWork takes `value` seconds, and fails while the file `outage` exists.
func pretendToWork(value []byte) error {
	duration, err := time.ParseDuration(string(value) + "s")
	if err != nil || duration < 0 {
		return fmt.Errorf("%w: %q is no duration", errInvalid, value)
	}
	if _, err := os.Stat("outage"); err == nil {
		return errors.New("the other service has sent an error page")
	}
	time.Sleep(duration)
	return nil
}
