// One workload for NATS JetStream, with its own client, as a single line of figures of the measured part:
//
//	workload produce|consume|ack|read|rate|queue <settings, as name=value>
//
// clients.sh describes the line. Each partition is a stream with a replica on each server. The streams are created before and
// deleted after. Each workload first warms up the client and its connections.
package main

import (
	"fmt"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"time"
)

var workloads = map[string]func(*bench) string{
	"produce": (*bench).produce,
	"consume": (*bench).consume,
	"ack":     (*bench).untilAcknowledged,
	"read":    (*bench).untilRead,
	"rate":    (*bench).atRate,
	"queue":   (*bench).queue,
}

type settings map[string]string

// bench holds the state that all workloads share.
type bench struct {
	settings
	streams          []stream
	value            []byte
	warmUp, measured time.Duration
}

func main() {
	if len(os.Args) < 2 || workloads[os.Args[1]] == nil {
		fail("usage: workload produce|consume|ack|read|rate|queue NAME=VALUE...")
	}
	b := bench{settings: settings{}}
	for _, argument := range os.Args[2:] {
		name, value, _ := strings.Cut(argument, "=")
		b.settings[name] = value
	}
	b.value = make([]byte, b.number("size"))
	rand.New(rand.NewSource(7)).Read(b.value)
	b.measured = time.Duration(b.number("millis")) * time.Millisecond
	b.warmUp = b.measured / 4

	b.streams = createStreams(strings.Split(b.text("address"), ","), b.number("partitions"))
	fmt.Println(workloads[os.Args[1]](&b))
	for _, stream := range b.streams {
		stream.delete()
	}
}

func (s settings) text(name string) string {
	if s[name] == "" {
		fail("missing setting: %s=", name)
	}
	return s[name]
}

func (s settings) number(name string) int {
	number, err := strconv.Atoi(s.text(name))
	if err != nil || number < 1 {
		fail("%s is %q; expected a whole number above 0", name, s[name])
	}
	return number
}

func fail(format string, arguments ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", arguments...)
	os.Exit(1)
}

func check(action string, err error) {
	if err != nil {
		fail("cannot %s: %v", action, err)
	}
}
