package etcd

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// client writes with plain puts. A transaction that checks whether the key exists, as Tandem does, would cost more.
type client struct{ etcd *clientv3.Client }

func (c client) Create(ctx context.Context, key string, value []byte) error {
	_, err := c.etcd.Put(ctx, key, string(value))
	return err
}

func (c client) Update(ctx context.Context, key string, value []byte) error {
	return c.Create(ctx, key, value)
}

func (c client) Read(ctx context.Context, key string) ([]byte, error) {
	response, err := c.etcd.Get(ctx, key)
	if err != nil {
		return nil, err
	}
	if len(response.Kvs) != 1 {
		return nil, fmt.Errorf("%s has %d values", key, len(response.Kvs))
	}
	return response.Kvs[0].Value, nil
}

// caller is a client for measuring throughput. It ignores each request's context, because sending a deadline would cost
// a header, and a timer in the server.
type caller struct{ client client }

func (c caller) Create(_ context.Context, key string, value []byte) error {
	return c.client.Create(c.client.etcd.Ctx(), key, value)
}

func (c caller) Update(_ context.Context, key string, value []byte) error {
	return c.client.Create(c.client.etcd.Ctx(), key, value)
}

func (c caller) Read(_ context.Context, key string) ([]byte, error) {
	return c.client.Read(c.client.etcd.Ctx(), key)
}
