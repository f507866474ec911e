package client_test

import (
	"context"
	"log"
	"log/slog"
	"net/http/httptest"
	"testing"
	"time"

	"tandem/client"
	"tandem/gateway/admission"
	"tandem/gateway/gatewaytest"
	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/metrics"
	"tandem/gateway/rest"
	"tandem/router"
	"tandem/wire/certs"
)

// clusterURL is the gateway that the examples use. Its nodes are fakes; bench/e2e tests the client with real ones.
var clusterURL string

// wholeRun lets TestMain use test helpers, for things that last until the process exits.
type wholeRun struct{ testing.TB }

func (wholeRun) Helper()                           {}
func (wholeRun) Cleanup(func())                    {}
func (wholeRun) Fatal(args ...any)                 { log.Fatal(args...) }
func (wholeRun) Fatalf(format string, args ...any) { log.Fatalf(format, args...) }

func TestMain(m *testing.M) {
	store, nodes, members := fake.StartCluster(wholeRun{})

	const ample = fake.MaxWait
	quiet, counters := slog.New(slog.DiscardHandler), metrics.New()
	gate := admission.NewGate(admission.Config{Nodes: len(members), MaxConnections: 100, Deadline: ample}, counters)
	links := router.Start(router.Config{Cluster: "tandem", Links: 1, Deadline: ample, Try: ample, Silence: ample,
		SendTimeout: ample, SlowRequest: time.Hour}, members, store.Layout, certs.Source{}, admission.ForRouter(gate), router.NoMetrics(), quiet)
	for i := range nodes {
		gatewaytest.AwaitLinks(wholeRun{}, links, i, true)
	}

	config := rest.Config{Deadline: ample, SlowRequest: time.Hour, Lists: 32, UnreadMB: 64, SlowKB: 1024}
	service := rest.Start(rest.Service{Config: config, Router: links, Gate: gate, Metrics: counters, Log: quiet})
	clusterURL = httptest.NewServer(rest.Routes(service)).URL

	m.Run()
}

func connect() *client.Client {
	c, err := client.Connect(context.Background(), clusterURL, client.Options{AttemptTimeout: fake.MaxWait})
	if err != nil {
		log.Fatal(err)
	}
	return c
}
