// Runs one step of ../steps.sh with one of Go's clients: kafka-clients CLIENT STEP BROKER TOPIC [CODEC or COUNT]
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"
)

type header struct {
	name  string
	value []byte
}

type record struct {
	key, value []byte
	headers    []header
}

// All of these clients read as members of groups.
type client interface {
	create(topic string)
	produce(topic, codec string, records <-chan record)
	consume(ctx context.Context, topic, group string, show func(partition int, it record))
	admin(topic string)
}

// A client that can take the step "listen".
type listeningClient interface {
	listen(ctx context.Context, topics, words []string, show func(partition int, it record))
}

// The interval at which that step looks for new topics and partitions.
const metadataAge = 10 * time.Second

// A transaction of the step "transact". The offset 0 stands for none.
type transaction struct {
	value   string
	offset  int64
	commits bool
}

// kafka-go has no transactional producer.
type transactionalClient interface {
	// Returns the first `count` values that read_committed shows afterwards.
	transact(topic string, transactions []transaction, count int) []string
}

func main() {
	name, step, broker, topic := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	client := map[string]client{"kafka-go": kafkaGo{broker}, "franz-go": franzGo{broker}, "sarama": saramaClient{broker}}[name]
	// Ends a member as a user would, so that it leaves its group.
	ctx, end := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer end()
	switch step {
	case "create":
		client.create(topic)
	case "produce":
		records := make(chan record)
		go parse(records)
		client.produce(topic, os.Args[5], records)
	case "read":
		count, err := strconv.Atoi(os.Args[5])
		check(err)
		shown := make(chan bool)
		go func() {
			for range count {
				<-shown
			}
			end()
		}()
		client.consume(ctx, topic, topic+"-read", func(partition int, it record) {
			show(partition, it)
			shown <- true
		})
	case "member":
		client.consume(ctx, topic, topic, show)
	case "listen":
		client.(listeningClient).listen(ctx, strings.Split(topic, ","), os.Args[5:], show)
	case "transact":
		transactions := []transaction{{"first", 1, true}, {"aborted", 2, false}, {"last", 0, true}}
		fmt.Println(strings.Join(client.(transactionalClient).transact(topic, transactions, 4), "\n"))
	case "admin":
		client.admin(topic)
	}
}

// parse reads lines as key, value and headers; ../steps.sh describes the lines.
func parse(records chan<- record) {
	defer close(records)
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		fields := strings.Split(lines.Text(), "\t")
		it := record{key: data(fields[0]), value: data(fields[1])}
		for pair := range strings.SplitSeq(fields[2], ",") {
			name, value, _ := strings.Cut(pair, "=")
			it.headers = append(it.headers, header{name, data(value)})
		}
		records <- it
	}
	check(lines.Err())
}

func show(partition int, it record) {
	var pairs []string
	for _, header := range it.headers {
		pairs = append(pairs, header.name+"="+text(header.value))
	}
	fmt.Printf("%d\t%s\t%s\t%s\n", partition, text(it.key), text(it.value), strings.Join(pairs, ","))
}

func data(text string) []byte {
	if text == "NULL" {
		return nil
	}
	return []byte(text)
}

func text(data []byte) string {
	if data == nil {
		return "NULL"
	}
	return string(data)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
