// Converts rows between JSON and the three formats. The package sr leaves that to its user.
package main

import (
	"context"
	"encoding/json"
	"maps"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

type codec interface {
	encode(message string, row []byte) (index []int, payload []byte)
	// decode takes what follows the id or the guid.
	decode(data []byte) (row []byte)
}

func newCodec(kind sr.SchemaType, text string, imports map[string]string) codec {
	switch kind {
	case sr.TypeProtobuf:
		return compile(text, imports)
	case sr.TypeJSON:
		return jsonCodec{}
	}
	names := &avro.SchemaCache{}
	for _, imported := range imports {
		must(avro.ParseWithCache(imported, "", names))
	}
	return avroCodec{must(avro.ParseWithCache(text, "", names))}
}

// jsonCodec does not validate.
type jsonCodec struct{}

func (jsonCodec) encode(_ string, row []byte) ([]int, []byte) { return nil, row }
func (jsonCodec) decode(data []byte) []byte                   { return data }

type avroCodec struct{ schema avro.Schema }

func (c avroCodec) encode(_ string, row []byte) ([]int, []byte) {
	var fields map[string]any
	check(json.Unmarshal(row, &fields))
	for _, field := range c.schema.(*avro.RecordSchema).Fields() {
		if number, ok := fields[field.Name()].(float64); ok && field.Type().Type() != avro.Double {
			fields[field.Name()] = int(number)
		}
	}
	return nil, must(avro.Marshal(c.schema, fields))
}

func (c avroCodec) decode(data []byte) []byte {
	var fields map[string]any
	check(avro.Unmarshal(c.schema, data, &fields))
	return must(json.Marshal(fields))
}

type protobufCodec struct{ file linker.File }

func compile(text string, imports map[string]string) protobufCodec {
	sources := map[string]string{"flight.proto": text}
	maps.Copy(sources, imports)
	compiler := protocompile.Compiler{Resolver: &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(sources)}}
	return protobufCodec{must(compiler.Compile(context.Background(), "flight.proto"))[0]}
}

// descriptors returns a FileDescriptorSet, imports first.
func (c protobufCodec) descriptors() []byte {
	var set descriptorpb.FileDescriptorSet
	for n := range c.file.Imports().Len() {
		set.File = append(set.File, protodesc.ToFileDescriptorProto(c.file.Imports().Get(n)))
	}
	set.File = append(set.File, protodesc.ToFileDescriptorProto(c.file))
	return must(proto.Marshal(&set))
}

// declared lists the messages that the text spells out, which are those that indexes count.
func declared(parent protoreflect.Descriptor) (found []protoreflect.Descriptor) {
	messages := parent.(interface {
		Messages() protoreflect.MessageDescriptors
	}).Messages()
	for n := range messages.Len() {
		if !messages.Get(n).IsMapEntry() {
			found = append(found, messages.Get(n))
		}
	}
	return found
}

func (c protobufCodec) encode(name string, row []byte) (index []int, payload []byte) {
	descriptor := c.file.FindDescriptorByName(protoreflect.FullName(name))
	for inner := descriptor; inner.Parent() != nil; inner = inner.Parent() {
		for n, sibling := range declared(inner.Parent()) {
			if sibling.Name() == inner.Name() {
				index = append([]int{n}, index...)
			}
		}
	}
	message := dynamicpb.NewMessage(descriptor.(protoreflect.MessageDescriptor))
	check(protojson.Unmarshal(row, message))
	return index, must(proto.Marshal(message))
}

func (c protobufCodec) decode(data []byte) []byte {
	index, payload, err := framing.DecodeIndex(data, 8)
	check(err)
	var descriptor protoreflect.Descriptor = c.file
	for _, n := range index {
		descriptor = declared(descriptor)[n]
	}
	message := dynamicpb.NewMessage(descriptor.(protoreflect.MessageDescriptor))
	check(proto.Unmarshal(payload, message))
	return must(protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true}.Marshal(message))
}
