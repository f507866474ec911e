package tandem

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
)

// idleConnections is the size of the connection pool. It exceeds the number of probes in flight, so that probes can
// reuse connections.
const idleConnections = 128

// endpoint is an ordinary HTTP client, for concurrent requests with timeouts.
type endpoint struct {
	client *http.Client
	url    string
}

func newEndpoint(ctx context.Context, addr string) endpoint {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: idleConnections}}
	context.AfterFunc(ctx, client.CloseIdleConnections)
	return endpoint{client, "http://" + addr + "/api/user/"}
}

func (e endpoint) Create(ctx context.Context, _ string, value []byte) error {
	_, err := e.send(ctx, http.MethodPost, "", value)
	return err
}

func (e endpoint) Update(ctx context.Context, _ string, value []byte) error {
	_, err := e.send(ctx, http.MethodPut, "", value)
	return err
}

func (e endpoint) Read(ctx context.Context, key string) ([]byte, error) {
	return e.send(ctx, http.MethodGet, key, nil)
}

func (e endpoint) send(ctx context.Context, method, key string, value []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, e.url+key, bytes.NewReader(value))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")

	response, err := e.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("unexpected response %q", response.Status)
	}
	return bytes.TrimSuffix(body, []byte("\n")), err
}

// checkHealth returns nil if a gateway can reach the leader of every shard.
func checkHealth(ctx context.Context, addr string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/healthz", nil)
	if err != nil {
		return err
	}

	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("/healthz: %s", response.Status)
	}
	return nil
}
