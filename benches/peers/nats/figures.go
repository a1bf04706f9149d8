package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// usage is the time that has been used until a moment.
type usage struct {
	at              time.Time
	servers, client time.Duration
}

func (b *bench) usage() usage {
	now := usage{at: time.Now(), client: cpuTime(os.Getpid())}
	for field := range strings.FieldsSeq(b.text("pids")) {
		pid, err := strconv.Atoi(field)
		check("read the setting pids", err)
		now.servers += cpuTime(pid)
	}
	return now
}

// cpuTime reads the clock that clock_getcpuclockid(3) returns on Linux.
func cpuTime(pid int) time.Duration {
	const schedulerClock = 2
	var used unix.Timespec
	check(fmt.Sprintf("read the CPU time of process %d", pid), unix.ClockGettime(int32(^pid<<3|schedulerClock), &used))
	return time.Duration(used.Nano())
}

// work formats the figures since an earlier usage. The rate counts only the completed records.
func (b *bench) work(before usage, completed, records int) string {
	after := b.usage()
	return fmt.Sprintf("%.1f %d %.6f %.6f", float64(completed)/after.at.Sub(before.at).Seconds(), records,
		(after.servers - before.servers).Seconds(), (after.client - before.client).Seconds())
}

// percentiles formats p50, p99 and p99.9 in microseconds, each after a space.
func percentiles(latencies []time.Duration) (text string) {
	if len(latencies) == 0 {
		fail("no record was measured")
	}
	slices.Sort(latencies)
	for _, part := range []float64{0.5, 0.99, 0.999} {
		text += fmt.Sprintf(" %.1f", latencies[int(float64(len(latencies))*part)].Seconds()*1e6)
	}
	return text
}
