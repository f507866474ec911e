package nats

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"
)

// client writes with plain puts. Checking whether the key exists, as Tandem does, would cost more.
type client struct{ kv jetstream.KeyValue }

func (c client) Create(ctx context.Context, key string, value []byte) error {
	_, err := c.kv.Put(ctx, key, value)
	return err
}

func (c client) Update(ctx context.Context, key string, value []byte) error {
	return c.Create(ctx, key, value)
}

func (c client) Read(ctx context.Context, key string) ([]byte, error) {
	entry, err := c.kv.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	return entry.Value(), nil
}
