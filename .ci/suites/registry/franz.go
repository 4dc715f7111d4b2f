// Does the jobs of clients.py with franz-go and its package sr.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

const guidHeader = "__value_schema_id"

var framing sr.ConfluentHeader

type job struct {
	Action, Topic string
	Schema        struct {
		Kind          sr.SchemaType
		Text, Message string
		Imports       map[string]string
	}
	Rows   []json.RawMessage
	Header bool
	Count  int
}

// must ends the job on an error, which `answer` reports.
func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func connect(options ...kgo.Opt) (*kgo.Client, *sr.Client) {
	options = append(options, kgo.SeedBrokers(os.Getenv("OTTLA_BOOTSTRAP")))
	return must(kgo.NewClient(options...)), must(sr.NewClient(sr.URLs(os.Getenv("OTTLA_REGISTRY"))))
}

// load builds a codec from the texts that the registry returns.
func load(ctx context.Context, registry *sr.Client, schema sr.Schema) codec {
	imports := map[string]string{}
	for _, reference := range schema.References {
		imports[reference.Name] = must(registry.SchemaByVersion(ctx, reference.Subject, reference.Version)).Schema.Schema
	}
	return newCodec(schema.Type, schema.Schema, imports)
}

func produce(ctx context.Context, job job) {
	// kafkajs cannot read Snappy, which is the default.
	kafka, registry := connect(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer kafka.Close()
	schema := sr.Schema{Schema: job.Schema.Text, Type: job.Schema.Kind}
	for name, text := range job.Schema.Imports {
		imported := must(registry.CreateSchema(ctx, name, sr.Schema{Schema: text, Type: schema.Type}))
		schema.References = append(schema.References, sr.SchemaReference{Name: name, Subject: name, Version: imported.Version})
	}
	registered := must(registry.CreateSchema(ctx, job.Topic+"-value", schema))
	codec := load(ctx, registry, registered.Schema)
	var records []*kgo.Record
	for _, row := range job.Rows {
		index, payload := codec.encode(job.Schema.Message, row)
		record := &kgo.Record{Topic: job.Topic, Value: payload}
		if job.Header {
			record.Headers = []kgo.RecordHeader{{Key: guidHeader, Value: must(framing.AppendEncodeGUID(nil, registered.GUID, index))}}
		} else {
			record.Value = append(must(framing.AppendEncode(nil, registered.ID, index)), payload...)
		}
		records = append(records, record)
	}
	check(kafka.ProduceSync(ctx, records...).FirstErr())
}

// framed returns the id or the guid, followed by the payload.
func framed(record *kgo.Record) []byte {
	for _, header := range record.Headers {
		if header.Key == guidHeader {
			return append(append([]byte{}, header.Value...), record.Value...)
		}
	}
	return record.Value
}

func consume(ctx context.Context, job job) (rows []json.RawMessage) {
	kafka, registry := connect(kgo.ConsumeTopics(job.Topic), kgo.FetchMaxWait(50*time.Millisecond))
	defer kafka.Close()
	codecs := map[string]codec{}
	for len(rows) < job.Count {
		fetches := kafka.PollFetches(ctx)
		check(fetches.Err())
		for _, record := range fetches.Records() {
			id, guid, rest, err := framing.DecodeIDOrGUID(framed(record))
			check(err)
			key := fmt.Sprint(id, guid)
			if codecs[key] == nil && guid != "" {
				codecs[key] = load(ctx, registry, must(registry.SchemaByGUID(ctx, guid)).Schema)
			} else if codecs[key] == nil {
				codecs[key] = load(ctx, registry, must(registry.SchemaByID(ctx, id)))
			}
			rows = append(rows, codecs[key].decode(rest))
		}
	}
	return rows
}

func answer(job job) (result map[string]any) {
	result = map[string]any{}
	defer func() {
		if failure := recover(); failure != nil {
			result["error"] = fmt.Sprint(failure)
			var refusal *sr.ResponseError
			if err, ok := failure.(error); ok && errors.As(err, &refusal) {
				result["status"] = refusal.StatusCode
			}
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	switch job.Action {
	case "produce":
		produce(ctx, job)
	case "consume":
		result["rows"] = consume(ctx, job)
	case "compile":
		result["descriptors"] = compile(job.Schema.Text, job.Schema.Imports).descriptors()
	}
	return result
}

func main() {
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var job job
		check(input.Decode(&job))
		check(json.NewEncoder(os.Stdout).Encode(answer(job)))
	}
}
