// Does the jobs of clients.py with franz-go.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

type job struct {
	Action, Address, Mechanism, User, Secret, Certificate, Topic string
	Values                                                       []string
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func connect(j job, options ...kgo.Opt) *kgo.Client {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile("ca.crt")))
	if j.Certificate != "" {
		config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(j.Certificate, j.Certificate))}
	}
	switch j.Mechanism {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: j.User, Pass: j.Secret}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(scram.Auth{User: j.User, Pass: j.Secret}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(scram.Auth{User: j.User, Pass: j.Secret}.AsSha512Mechanism()))
	case "OAUTHBEARER":
		options = append(options, kgo.SASL(oauth.Auth{Token: j.Secret}.AsMechanism()))
	}
	log := kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil))
	return must(kgo.NewClient(append(options, log, kgo.SeedBrokers(j.Address), kgo.DialTLSConfig(config))...))
}

func produce(ctx context.Context, j job) ([]string, error) {
	client := connect(j, kgo.DefaultProduceTopic(j.Topic))
	defer client.Close()
	// Reports a refused login without retries.
	if err := client.Ping(ctx); err != nil {
		return nil, err
	}
	var records []*kgo.Record
	for _, value := range j.Values {
		records = append(records, kgo.StringRecord(value))
	}
	return nil, client.ProduceSync(ctx, records...).FirstErr()
}

func consume(ctx context.Context, j job) ([]string, error) {
	client := connect(j, kgo.ConsumeTopics(j.Topic), kgo.ConsumerGroup(j.Topic), kgo.FetchMaxWait(50*time.Millisecond))
	defer client.Close()
	var values []string
	for len(values) < len(j.Values) {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values, client.CommitUncommittedOffsets(ctx)
}

func main() {
	actions := map[string]func(context.Context, job) ([]string, error){"produce": produce, "consume": consume}
	jobs, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for j := (job{}); jobs.Decode(&j) == nil; j = (job{}) {
		if values, err := actions[j.Action](context.Background(), j); err != nil {
			answers.Encode(map[string]any{"error": err.Error()})
		} else {
			answers.Encode(map[string]any{"values": values})
		}
	}
}
