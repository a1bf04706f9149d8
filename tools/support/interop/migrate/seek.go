// A reader of migrate.sh: seek BROKER TOPIC OFFSET EPOCH COUNT. Prints the offsets of that many records of partition 0.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

func number(text string) int64 {
	parsed, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		log.Fatal(err)
	}
	return parsed
}

func main() {
	position := kgo.NewOffset().At(number(os.Args[3])).WithEpoch(int32(number(os.Args[4])))
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{os.Args[2]: {0: position}}))
	if err != nil {
		log.Fatal(err)
	}
	for left := number(os.Args[5]); left > 0; {
		fetches := client.PollRecords(context.Background(), int(left))
		if err := fetches.Err(); err != nil {
			log.Fatal(err)
		}
		for record := range fetches.RecordsAll() {
			fmt.Println(record.Offset)
			left--
		}
	}
}
