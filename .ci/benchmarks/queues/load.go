// The benchmark's workers, which accept every record. The arguments are the broker, the topic, the group, the number of
// workers, the records and the bytes of each fetch, the milliseconds that a job takes, and `share` or `consumer` for the kind of
// group. For each line of input it prints how many records have been acknowledged, apart from those with the key `hot`.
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
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var acknowledged atomic.Int64

func main() {
	running, stop := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	for range number(os.Args[4]) {
		if os.Args[8] == "consumer" {
			workers.Go(func() { consume(running) })
		} else {
			workers.Go(func() { work(running) })
		}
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
	awaitOthers()
	for running.Err() == nil {
		records := client.PollFetches(running).Records()
		var count int64
		for _, record := range records {
			count += run(record)
			record.Ack(kgo.AckAccept)
		}
		if client.FlushAcks(running) == nil {
			acknowledged.Add(count)
		}
	}
}

// A member of a consumer group, which commits in the background.
func consume(running context.Context) {
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.ConsumeTopics(os.Args[2]), kgo.ConsumerGroup(os.Args[3]))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	awaitOthers()
	for running.Err() == nil {
		for _, record := range client.PollRecords(running, number(os.Args[5])).Records() {
			acknowledged.Add(run(record))
		}
	}
}

var jobTime = time.Duration(number(os.Args[7])) * time.Millisecond

// With slow jobs the rate depends on the number of workers, so all get a heartbeat interval to join.
func awaitOthers() {
	if jobTime > 0 {
		time.Sleep(6 * time.Second)
	}
}

// Runs a job, and returns whether it counts.
func run(record *kgo.Record) int64 {
	time.Sleep(jobTime)
	if string(record.Key) == "hot" {
		return 0
	}
	return 1
}

func number(text string) int {
	value, err := strconv.Atoi(text)
	if err != nil {
		log.Fatal(err)
	}
	return value
}
