package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

type testBroker struct {
	t       *testing.T
	address string
	url     string
}

// startBroker starts a broker that ends with the test.
func startBroker(t *testing.T) testBroker {
	serve := command("serve", "--temporary", "--exit-with-parent")
	output, err := serve.StdoutPipe()
	check(t, err)
	check(t, serve.Start())
	t.Cleanup(func() {
		// After Kill, the broker could not remove its folder.
		check(t, serve.Process.Signal(syscall.SIGTERM))
		check(t, serve.Wait())
	})
	broker := testBroker{t: t}
	if _, err := fmt.Fscanln(output, &broker.address, &broker.url); err != nil {
		t.Fatalf("the broker did not start: %v", err)
	}
	return broker
}

// run runs a command against the broker, and returns its output.
func (b testBroker) run(args ...string) string {
	b.t.Helper()
	output, err := command(append(args, "--broker", b.address)...).Output()
	check(b.t, err)
	return string(output)
}

// client returns a client that is closed before the broker stops.
func (b testBroker) client(options ...kgo.Opt) *kgo.Client {
	b.t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(b.address))...)
	check(b.t, err)
	b.t.Cleanup(client.Close)
	return client
}

func command(args ...string) *exec.Cmd {
	cmd := exec.Command(cmp.Or(os.Getenv("THALWEG"), "thalweg"), args...)
	cmd.Stderr = os.Stderr
	return cmd
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
