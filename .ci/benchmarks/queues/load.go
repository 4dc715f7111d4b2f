// The benchmark's workers, which accept every record. The arguments are the broker, the topic, the group, the number of
// workers, and the records and the bytes of each fetch. For each line of input it prints how many records have been
// acknowledged.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

var acknowledged atomic.Int64

func main() {
	running, stop := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	for range number(os.Args[4]) {
		workers.Go(func() { work(running) })
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		fmt.Printf("{\"acknowledged\": %d}\n", acknowledged.Load())
	}
	stop()
	workers.Wait()
}

func work(running context.Context) {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(os.Args[1]),
		kgo.ConsumeTopics(os.Args[2]),
		kgo.ShareGroup(os.Args[3]),
		kgo.ShareMaxRecords(int32(number(os.Args[5]))),
		kgo.FetchMaxBytes(int32(number(os.Args[6]))),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			// The count would include records that were not acknowledged.
			if err := results.Error(); err != nil && running.Err() == nil {
				log.Fatal("not confirmed: ", err)
			}
		}),
	)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	for running.Err() == nil {
		records := client.PollFetches(running).Records()
		for _, record := range records {
			record.Ack(kgo.AckAccept)
		}
		if client.FlushAcks(running) == nil {
			acknowledged.Add(int64(len(records)))
		}
	}
}

func number(text string) int {
	value, err := strconv.Atoi(text)
	if err != nil {
		log.Fatal(err)
	}
	return value
}
