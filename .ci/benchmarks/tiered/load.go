// The benchmark's client. The arguments are `write` or `read`, the brokers, the topic, the number of records, and the size
// of each. It reads partition 0 from its start, checks the offsets and sizes, and prints the seconds that it has taken.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	brokers, topic := kgo.SeedBrokers(strings.Split(os.Args[2], ",")...), os.Args[3]
	began := time.Now()
	if os.Args[1] == "write" {
		write(brokers, topic, number(os.Args[4]), number(os.Args[5]))
	} else {
		read(brokers, topic, number(os.Args[4]), number(os.Args[5]))
	}
	fmt.Println(time.Since(began).Seconds())
}

func write(brokers kgo.Opt, topic string, count, size int) {
	client, err := kgo.NewClient(brokers, kgo.ProducerBatchCompression(kgo.NoCompression()))
	check(err)
	defer client.Close()
	value := make([]byte, size)
	rand.Read(value)
	for range count {
		client.Produce(context.Background(), &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) { check(err) })
	}
	check(client.Flush(context.Background()))
}

func read(brokers kgo.Opt, topic string, count, size int) {
	start := map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(0)}}
	client, err := kgo.NewClient(brokers, kgo.ConsumePartitions(start))
	check(err)
	defer client.Close()
	for next := int64(0); next < int64(count); {
		fetches := client.PollFetches(context.Background())
		check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			if record.Offset != next || len(record.Value) != size {
				log.Fatalf("offset %d with %d bytes comes instead of offset %d", record.Offset, len(record.Value), next)
			}
			next++
		})
	}
}

func number(text string) int {
	value, err := strconv.Atoi(text)
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
