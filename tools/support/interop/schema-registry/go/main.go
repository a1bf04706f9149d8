// franz-go's pkg/sr, with the arguments that ../clients.py describes.
//
// The package frames records and calls the registry, and leaves the payload to a library of the format.
package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

type order struct {
	ID       int `json:"id" avro:"id"`
	Customer struct {
		Name string `json:"name" avro:"name"`
	} `json:"customer" avro:"customer"`
	Tags []string `json:"tags" avro:"tags"`
}

// codec converts between a line of JSON and a payload.
type codec struct {
	encode, decode func([]byte) []byte
}

var (
	ctx     = context.Background()
	header  sr.ConfluentHeader
	types   = map[string]sr.SchemaType{"avro": sr.TypeAvro, "protobuf": sr.TypeProtobuf, "json": sr.TypeJSON}
	endings = map[string]string{"avro": ".avsc", "protobuf": ".proto", "json": ".json"}
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// codecOf uses only what the registry returns for the id.
func codecOf(registry *sr.Client, id int) codec {
	schema := must(registry.SchemaByID(ctx, id))
	texts := map[string]string{"root.proto": schema.Schema}
	for _, it := range schema.References {
		texts[it.Name] = must(registry.SchemaByVersion(ctx, it.Subject, it.Version)).Schema.Schema
	}
	switch schema.Type {
	case sr.TypeAvro:
		must(avro.Parse(texts["shop.Customer"]))
		return avroCodec(must(avro.Parse(schema.Schema)))
	case sr.TypeProtobuf:
		return protobufCodec(texts)
	default:
		same := func(payload []byte) []byte { return payload }
		return codec{same, same}
	}
}

func avroCodec(schema avro.Schema) codec {
	return codec{
		encode: func(line []byte) []byte {
			var value order
			check(json.Unmarshal(line, &value))
			return must(avro.Marshal(schema, value))
		},
		decode: func(payload []byte) []byte {
			var value order
			check(avro.Unmarshal(schema, payload, &value))
			return must(json.Marshal(value))
		},
	}
}

func protobufCodec(texts map[string]string) codec {
	resolver := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(texts)}
	compiler := protocompile.Compiler{Resolver: resolver}
	message := must(compiler.Compile(ctx, "root.proto"))[0].Messages().Get(0)
	return codec{
		encode: func(line []byte) []byte {
			value := dynamicpb.NewMessage(message)
			check(protojson.Unmarshal(line, value))
			return must(proto.Marshal(value))
		},
		decode: func(payload []byte) []byte {
			value := dynamicpb.NewMessage(message)
			check(proto.Unmarshal(payload, value))
			return must(protojson.Marshal(value))
		},
	}
}

func write(registry *sr.Client, broker, folder, format, topic string) {
	schema := func(file string, references ...sr.SchemaReference) sr.Schema {
		text := must(os.ReadFile(filepath.Join(folder, file)))
		return sr.Schema{Schema: string(text), Type: types[format], References: references}
	}
	customer := "customer" + endings[format]
	reference := sr.SchemaReference{Name: customer, Subject: customer}
	reference.Version = must(registry.CreateSchema(ctx, customer, schema(customer))).Version
	var index []int
	switch format {
	case "avro":
		reference.Name = "shop.Customer"
	case "protobuf":
		index = []int{0}
	}
	id := must(registry.CreateSchema(ctx, topic+"-value", schema("order"+endings[format], reference))).ID
	client, encode := must(kgo.NewClient(kgo.SeedBrokers(broker))), codecOf(registry, id).encode
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		value := append(must(header.AppendEncode(nil, id, index)), encode(lines.Bytes())...)
		check(client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value}).FirstErr())
	}
}

func read(registry *sr.Client, broker, format, topic string, count int) {
	client := must(kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumeTopics(topic)))
	for count > 0 {
		fetches := client.PollRecords(ctx, count)
		check(fetches.Err())
		for _, record := range fetches.Records() {
			id, payload, err := header.DecodeID(record.Value)
			if err == nil && format == "protobuf" {
				_, payload, err = header.DecodeIndex(payload, 1)
			}
			check(err)
			fmt.Println(string(codecOf(registry, id).decode(payload)))
			count--
		}
	}
}

// request asks for one record; ../kills.py describes the requests and the answers.
type request struct {
	Key, Schema, Hex string
	ID               int `avro:"id"`
}

func (request request) value(registry *sr.Client, topic string) ([]byte, error) {
	if request.Schema == "" {
		return append([]byte{}, must(hex.DecodeString(request.Hex))...), nil
	}
	id, err := registry.RegisterSchema(ctx, topic+"-value", sr.Schema{Schema: request.Schema}, -1, -1)
	if err != nil {
		return nil, err
	}
	payload := must(avro.Marshal(must(avro.Parse(request.Schema)), request))
	return append(must(header.AppendEncode(nil, id, nil)), payload...), nil
}

func answer(registry *sr.Client, brokers, topic string) {
	client := must(kgo.NewClient(kgo.SeedBrokers(strings.Split(brokers, ",")...)))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var request request
		check(json.Unmarshal(lines.Bytes(), &request))
		value, err := request.value(registry, topic)
		if err != nil {
			fmt.Printf("unregistered: %q\n", err)
			continue
		}
		err = client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte(request.Key), Value: value}).FirstErr()
		switch {
		case err == nil:
			fmt.Println("stored")
		case errors.Is(err, kerr.InvalidRecord):
			fmt.Println("invalid")
		default:
			fmt.Printf("failed: %q\n", err)
		}
	}
}

func main() {
	step, url, broker, folder, format, topic := os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5], os.Args[6]
	registry := must(sr.NewClient(sr.URLs(strings.Split(url, ",")...)))
	switch step {
	case "write":
		write(registry, broker, folder, format, topic)
	case "answer":
		answer(registry, broker, topic)
	default:
		read(registry, broker, format, topic, must(strconv.Atoi(os.Args[7])))
	}
}
