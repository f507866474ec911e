package e2e

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"tandem/bench/workload"
	"tandem/gateway/gatewaytest"
	"tandem/wire/api"
)

// reply is a gateway response with its body fully read.
type reply struct {
	status int
	header http.Header
	body   string
	url    *url.URL // the request URL
}

// user decodes the body as a user.
func (r reply) user(t *testing.T) workload.User {
	t.Helper()
	var u workload.User
	if err := json.Unmarshal([]byte(r.body), &u); err != nil {
		t.Fatalf("decode the user: %v; body %q", err, r.body)
	}
	return u
}

// touched returns the number of nodes that the request needed according to its response, or -1 if that is not reported.
func (r reply) touched() int {
	n, err := strconv.Atoi(r.header.Get("Tandem-Nodes-Touched"))
	if err != nil {
		return -1
	}
	return n
}

// ask sends one request to the gateway; headers are pairs of name and value.
func (c *testCluster) ask(method, path, body string, headers ...string) (reply, error) {
	request, err := http.NewRequest(method, "http://"+c.plan.HTTP+path, strings.NewReader(body))
	if err != nil {
		return reply{}, err
	}
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response, err := c.client.Do(request)
	if err != nil {
		return reply{}, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil {
		err = gatewaytest.CheckExchange(c.judge, gatewaytest.Exchange{Request: request, Sent: body,
			Status: response.StatusCode, Header: response.Header, Body: string(text)})
	}
	return reply{response.StatusCode, response.Header, string(text), response.Request.URL}, err
}

// must is like ask, but fails the test unless the response has the wanted status.
func (c *testCluster) must(want int, method, path, body string, headers ...string) reply {
	c.t.Helper()
	got, err := c.ask(method, path, body, headers...)
	if err != nil {
		c.t.Fatalf("%s %s: %v", method, path, err)
	}
	if got.status != want {
		c.t.Fatalf("%s %s %s: got status %d, want %d: %s", method, path, body[:min(len(body), 200)], got.status, want,
			got.body)
	}
	return got
}

// eventually is like must, but retries on 503. A write that got 503 may still have been applied, so a write of one user
// gets an Idempotency-Key. A create may be retried for longer than its key is remembered, so 409 on a retry counts as
// success.
func (c *testCluster) eventually(want int, method, path, body string, headers ...string) reply {
	c.t.Helper()
	got, err := c.retryUntil(want, method, path, body, headers...)
	succeed(c.t, err)
	return got
}

// retryUntil is like eventually, but returns an error instead of failing the test, so other goroutines can call it.
func (c *testCluster) retryUntil(want int, method, path, body string, headers ...string) (reply, error) {
	if method != "GET" && strings.HasPrefix(path, "/api/user") && !strings.HasPrefix(path, "/api/user/batch") {
		headers = append([]string{"Idempotency-Key", rand.Text()}, headers...) // a key of the caller replaces it
	}

	again := false
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		got, err := c.ask(method, path, body, headers...)
		if err == nil && (got.status == want || again && want == http.StatusCreated && got.status == http.StatusConflict) {
			return got, nil
		}
		again = true
		if err != nil || got.status != http.StatusServiceUnavailable || time.Now().After(end) {
			return got, fmt.Errorf("%s %s: error %v, got status %d, want %d: %s", method, path, err, got.status, want,
				got.body)
		}
	}
}

// applyBatch applies writes, each a line of JSON, and fails the test unless all succeed. The response to a batch is 200
// even if they do not. It repeats the lines that get 503, and accepts that their first attempt may have been applied.
func (c *testCluster) applyBatch(lines ...string) {
	c.t.Helper()

	for end, again := time.Now().Add(patience), false; len(lines) > 0; again = true {
		body := c.eventually(http.StatusOK, "POST", "/api/user/batch", strings.Join(lines, "\n"),
			"Content-Type", api.NDJSON).body
		results := slices.Collect(strings.Lines(body))
		if len(results) != len(lines) {
			c.t.Fatalf("got %d results for %d writes: %.500s", len(results), len(lines), body)
		}

		var pending []string
		for i, line := range lines {
			var result struct{ Status int }
			succeed(c.t, json.Unmarshal([]byte(results[i]), &result))
			created := result.Status == http.StatusConflict && strings.HasPrefix(line, `{"op":"create"`)
			deleted := result.Status == http.StatusNotFound && strings.HasPrefix(line, `{"op":"delete"`)
			switch {
			case result.Status < http.StatusMultipleChoices, again && (created || deleted):
			case result.Status == http.StatusServiceUnavailable && time.Now().Before(end):
				pending = append(pending, line)
			default:
				c.t.Fatalf("%.200s: got %s", line, results[i])
			}
		}
		if lines = pending; len(lines) > 0 {
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// count returns the number of users.
func (c *testCluster) count() uint64 {
	c.t.Helper()
	var got struct{ Count uint64 }
	response := c.eventually(http.StatusOK, "GET", "/api/user/count", "")
	if err := json.Unmarshal([]byte(response.body), &got); err != nil {
		c.t.Fatalf("decode the count: %v; body %q", err, response.body)
	}
	return got.Count
}
