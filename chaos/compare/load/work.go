package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func smallRecord() *kgo.Record {
	return &kgo.Record{Partition: rand.Int32N(int32(*partitions)), Value: make([]byte, 100)}
}

func writes(string) func() error {
	client := producer(kgo.ProducerLinger(0))
	return func() error { return client.ProduceSync(context.Background(), smallRecord()).FirstErr() }
}

func transactions(name string) func() error {
	client := producer(kgo.ProducerLinger(0), kgo.TransactionalID(name))
	return func() error {
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		if err := client.ProduceSync(context.Background(), smallRecord(), smallRecord()).FirstErr(); err != nil {
			return err
		}
		return client.EndTransaction(context.Background(), kgo.TryCommit)
	}
}

func commits(group string) func() error {
	client, describe := connect(), kmsg.NewPtrMetadataRequest()
	describe.Topics = []kmsg.MetadataRequestTopic{{Topic: new(topic)}}
	metadata, err := describe.RequestWith(context.Background(), client)
	if err != nil {
		log.Fatal(err)
	}
	request, offsets := kmsg.NewPtrOffsetCommitRequest(), make([]kmsg.OffsetCommitRequestTopicPartition, 10)
	request.Group = group
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: topic, TopicID: metadata.Topics[0].TopicID, Partitions: offsets}}
	return func() error {
		for n := range offsets {
			offsets[n] = kmsg.OffsetCommitRequestTopicPartition{Partition: int32(n), Offset: offsets[n].Offset + 1, LeaderEpoch: -1}
		}
		response, err := request.RequestWith(context.Background(), client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
	}
}

// Each client repeats its work as soon as that has ended. The result is the number of those that began in the measured time, and
// their median in milliseconds.
func closedLoops(start, end time.Time) {
	prepare := map[string]func(string) func() error{"writes": writes, "transactions": transactions, "commits": commits}[*work]
	var running sync.WaitGroup
	times := make([][]time.Duration, *clients)
	for n := range times {
		running.Go(func() {
			step := prepare(fmt.Sprint(*work, "-", n))
			for began := time.Now(); began.Before(end); began = time.Now() {
				// A coordinator may still be loading during the warm-up.
				if err := step(); err != nil && began.After(start) {
					log.Fatal(err)
				} else if began.After(start) {
					times[n] = append(times[n], time.Since(began))
				}
			}
		})
	}
	announce(start, end)
	running.Wait()
	all := slices.Sorted(slices.Values(slices.Concat(times...)))
	if len(all) == 0 {
		log.Fatal("no work has begun in the measured time")
	}
	fmt.Println(len(all), all[len(all)/2].Seconds()*1e3)
}
