package main

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

type Order struct {
	ID int64 `json:"id"`
}

func TestSchemaDescribesAnOrder(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	broker := startBroker(t)
	broker.run("topic", "create", "orders")

	registry, err := sr.NewClient(sr.URLs(broker.url + "/registry"))
	check(t, err)
	schema, err := registry.CreateSchema(ctx, "orders-value", sr.Schema{
		Type:   sr.TypeJSON,
		Schema: `{"type": "object", "properties": {"id": {"type": "integer"}}}`,
	})
	check(t, err)
	serde := sr.NewSerde(sr.EncodeFn(json.Marshal), sr.DecodeFn(json.Unmarshal))
	serde.Register(schema.ID, Order{})

	value, err := serde.Encode(Order{ID: 42})
	check(t, err)
	record := &kgo.Record{Topic: "orders", Value: value}
	check(t, broker.client().ProduceSync(ctx, record).FirstErr())
	fmt.Print(broker.run("consume", "orders", "--schema-registry", "cluster"))

	var order Order
	check(t, serde.Decode(value, &order))
	if order.ID != 42 {
		t.Errorf("decoded the id %d, want 42", order.ID)
	}
}
