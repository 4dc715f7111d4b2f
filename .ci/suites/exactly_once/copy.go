// Copies flights into copy-go. Each transaction has records and the offsets up to which they were read.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	all := context.Background()
	holdMs, err := strconv.Atoi(os.Args[3])
	end(err)
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.ConsumerGroup("copy-go"),
		kgo.ConsumeTopics("flights"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RequireStableFetchOffsets(),
		kgo.SessionTimeout(6*time.Second),
		kgo.TransactionalID("copy-go-"+os.Args[2]),
		kgo.TransactionTimeout(10*time.Second),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, func() string {
			return time.Now().Format("15:04:05.000 ")
		})),
	)
	end(err)
	for {
		fetches := session.PollRecords(all, 20+holdMs)
		for _, e := range fetches.Errors() {
			fmt.Println("cannot read", e.Partition, e.Err)
		}
		if fetches.NumRecords() == 0 {
			continue
		}
		end(session.Begin())
		first := kgo.AbortingFirstErrPromise(session.Client())
		fetches.EachRecord(func(r *kgo.Record) {
			copied := &kgo.Record{Topic: "copy-go", Partition: r.Partition, Key: r.Key, Value: r.Value}
			session.Produce(all, copied, first.Promise())
		})
		time.Sleep(time.Duration(holdMs) * time.Millisecond)
		committed, err := session.End(all, first.Err() == nil)
		end(err)
		if !committed {
			fmt.Println("aborted after", first.Err())
		}
	}
}

func end(err error) {
	if err != nil {
		fmt.Println("ends after", err)
		os.Exit(1)
	}
}
