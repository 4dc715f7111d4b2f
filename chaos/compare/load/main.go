// The steady load of `cargo compare`: an idempotent producer at a fixed rate, and a consumer of all partitions. It uses franz-go,
// which needs little CPU and is neither product's own client.
//
// It prints "begin" and "end" around the measured time, and then the latencies from each record's due time to its consumer, in
// milliseconds: a line with the p50, p99 and p99.9, and a line with the worst of each second. With -work, it runs the closed loops
// of work.go instead.
package main

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"log"
	"math"
	"math/rand"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	topic       = "bench"
	recordBytes = 1000
	ticksPerS   = 100
	// A record that has not arrived this long after the end has an infinite latency.
	patience = 10 * time.Second
)

var (
	brokers    = flag.String("brokers", "", "bootstrap servers")
	partitions = flag.Int("partitions", 1, "partitions of the topic")
	perTick    = flag.Int("per-tick", 20, "records every 10 ms")
	warmUp     = flag.Int("warm-up", 5, "seconds before the measurement")
	seconds    = flag.Int("seconds", 70, "seconds of the measurement")
	catchUp    = flag.Bool("catch-up", false, "a second consumer starts halfway, and reads the backlog at twice the producer's rate")
	work       = flag.String("work", "", "transactions, commits or writes")
	clients    = flag.Int("clients", 1, "clients that do that work")
)

func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(*brokers, ",")...))...)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func producer(options ...kgo.Opt) *kgo.Client {
	return connect(append(options, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

func due(start time.Time, tick int) time.Time {
	return start.Add(time.Duration(tick) * time.Second / ticksPerS)
}

// Each record begins with its number, which is negative during the warm-up.
func produce(start time.Time) {
	client := producer(kgo.ProducerLinger(time.Millisecond), kgo.MaxBufferedRecords(500_000))
	random := rand.New(rand.NewSource(1))
	for tick := -*warmUp * ticksPerS; tick < *seconds*ticksPerS; tick++ {
		time.Sleep(time.Until(due(start, tick)))
		for n := range *perTick {
			record := kgo.Record{Partition: int32(random.Intn(*partitions)), Value: make([]byte, recordBytes)}
			binary.BigEndian.PutUint64(record.Value, uint64(tick**perTick+n))
			client.Produce(context.Background(), &record, nil)
		}
	}
}

func consume(start time.Time) []float64 {
	client := connect(kgo.ConsumeTopics(topic))
	ctx, cancel := context.WithDeadline(context.Background(), due(start, *seconds*ticksPerS).Add(patience))
	defer cancel()
	latencies := slices.Repeat([]float64{math.Inf(1)}, *seconds*ticksPerS**perTick)
	for missing := len(latencies); 0 < missing && ctx.Err() == nil; {
		client.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
			if len(record.Value) != recordBytes {
				return
			}
			if n := int(binary.BigEndian.Uint64(record.Value)); 0 <= n {
				latencies[n] = time.Since(due(start, n / *perTick)).Seconds() * 1e3
				missing--
			}
		})
	}
	return latencies
}

// Reads as many records as were written before it began, in fetches of 1 MB.
func readBacklog(start time.Time) {
	half := *seconds * ticksPerS / 2
	time.Sleep(time.Until(due(start, half)))
	client := connect(kgo.ConsumeTopics(topic), kgo.FetchMaxBytes(1<<20))
	defer client.Close()
	for read := 0; read < half**perTick; read += client.PollFetches(context.Background()).NumRecords() {
		time.Sleep(time.Until(due(start, half + read / *perTick / 2)))
	}
}

func announce(start, end time.Time) {
	time.Sleep(time.Until(start))
	fmt.Println("begin")
	time.Sleep(time.Until(end))
	fmt.Println("end")
}

func main() {
	flag.Parse()
	start, consumed := time.Now().Add(time.Duration(*warmUp)*time.Second), make(chan []float64)
	end := due(start, *seconds*ticksPerS)
	if *work != "" {
		closedLoops(start, end)
		return
	}
	go produce(start)
	go func() { consumed <- consume(start) }()
	if *catchUp {
		go readBacklog(start)
	}
	announce(start, end)
	latencies := <-consumed
	sorted := slices.Sorted(slices.Values(latencies))
	fmt.Println(sorted[len(sorted)/2], sorted[len(sorted)*99/100], sorted[len(sorted)*999/1000])
	for second := range slices.Chunk(latencies, ticksPerS**perTick) {
		fmt.Printf("%.0f ", slices.Max(second))
	}
	fmt.Println()
}
