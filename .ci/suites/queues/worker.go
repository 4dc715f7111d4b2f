// A worker with franz-go. workers.py describes its arguments, and journal.py what it writes.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var decisions = map[kgo.AckStatus]string{kgo.AckAccept: "accept", kgo.AckRelease: "release", kgo.AckReject: "reject"}

func main() {
	file, err := os.Create(os.Args[2])
	must(err)
	journal := bufio.NewWriter(file)
	limit, err := strconv.Atoi(os.Args[3])
	must(err)
	// Whether all acknowledgements of a partition have succeeded since the last poll.
	confirmed := map[int32]bool{}
	var lock sync.Mutex
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.ShareGroup("workers"),
		kgo.ConsumeTopics("flights"),
		kgo.ShareMaxRecords(int32(limit)),
		kgo.FetchMaxWait(500*time.Millisecond),
		kgo.MetadataMinAge(500*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			lock.Lock()
			defer lock.Unlock()
			for _, result := range results {
				before, isKnown := confirmed[result.Partition]
				confirmed[result.Partition] = result.Err == nil && (before || !isKnown)
				if result.Err != nil {
					log.Println("not confirmed:", result)
				}
			}
		}),
	)
	must(err)
	for {
		fetches := client.PollFetches(context.Background())
		fetches.EachError(func(_ string, partition int32, err error) { log.Println("cannot read", partition, err) })
		records := fetches.Records()
		for _, record := range records {
			write(journal, "received", record)
		}
		must(journal.Flush())
		time.Sleep(100 * time.Millisecond)
		lock.Lock()
		clear(confirmed)
		lock.Unlock()
		for _, record := range records {
			record.Ack(decide(record))
		}
		must(client.FlushAcks(context.Background()))
		lock.Lock()
		for _, record := range records {
			if confirmed[record.Partition] {
				write(journal, "confirmed", record)
			}
		}
		lock.Unlock()
		must(journal.Flush())
	}
}

func name(record *kgo.Record) string {
	for _, header := range record.Headers {
		if header.Key == "job" {
			return string(header.Value)
		}
	}
	return string(record.Key)
}

func decide(record *kgo.Record) kgo.AckStatus {
	_, kind, _ := strings.Cut(name(record), ":")
	switch {
	case kind == "reject":
		return kgo.AckReject
	case kind == "poison", kind == "retry" && record.DeliveryCount() == 1:
		return kgo.AckRelease
	}
	return kgo.AckAccept
}

func write(journal *bufio.Writer, event string, record *kgo.Record) {
	fmt.Fprintln(journal, event, time.Now().UnixMicro(), name(record), record.DeliveryCount(), decisions[decide(record)])
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
