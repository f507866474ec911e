package aggregator

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"tandem/client/httpapi"
	"tandem/gateway/aggregator/fold"
	"tandem/gateway/aggregator/snapshot"
	"tandem/gateway/forward"
	shared "tandem/gateway/metrics"
	"tandem/internal/proc"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/certs"
)

const (
	headerTimeout = 5 * time.Second
	writeTimeout  = 10 * time.Second
	idleTimeout   = 5 * time.Minute // longer than a gateway keeps an idle connection
)

// Run loads the stored snapshot, serves its users, and follows the feed until ctx is canceled. It then saves the
// remaining changes.
func Run(ctx context.Context, s Settings, log *slog.Logger) error {
	s.Kafka.Insecure = s.TLS.Insecure
	partition, err := check(s)
	if err != nil {
		return err
	}

	hosts, err := api.AllowedHosts(s.AllowedHosts, s.Listen)
	if err != nil {
		return err
	}

	gateway, err := httpapi.New(s.Feed, 0)
	if err != nil {
		return err
	}

	source, err := certs.Start(s.TLS, shard.Identity{Cluster: s.Cluster, Role: shard.RoleGateway}, log)
	if err != nil {
		return err
	}

	listener, err := proc.Listen(s.Listen)
	if err != nil {
		return err
	}
	defer listener.Close()

	store, err := openStore(ctx, s, partition, log)
	if err != nil && ctx.Err() != nil {
		return nil // stopped while waiting for Kafka
	}
	if err != nil {
		return err
	}

	m := newMetrics()
	shared.RegisterCertificates(m.registry, source, nil)
	state := restore(store, s.SnapshotEvery, m, log)
	l, stop := startLoop(store, state, m, log)
	defer stop()
	l.certs = source

	if s.MetricsListen != "" {
		open, err := proc.Listen(s.MetricsListen)
		if err != nil {
			return err
		}
		defer serve(open, monitoringRoutes(l)).Close()
	}
	if source.On() {
		listener = forward.AcceptGateways(listener, source, log)
	}
	defer serve(listener, allRoutes(l, hosts)).Close()
	log.Info("serving users", "listen", listener.Addr().String())

	return follow(ctx, l, gateway, state.Position)
}

func openStore(ctx context.Context, s Settings, partition fold.Partition, log *slog.Logger) (snapshot.Store, error) {
	if s.Kafka.Brokers != "" {
		return snapshot.OpenTopic(ctx, s.Kafka, s.KafkaTopic, partition, log)
	}

	store, err := snapshot.OpenFile(s.Data, partition, log)
	if err != nil {
		return store, fmt.Errorf("--data: %w", err)
	}

	return store, nil
}

// restore returns the state that a store holds, without the shards that fail their check.
func restore(store snapshot.Store, saveEvery int, m metrics, log *slog.Logger) fold.State {
	// Only 9d73a358 saves no digests. It also drops attributes, and nothing shows whether its users had any.
	if store.Digests == nil && store.Position.Token != "" {
		log.Warn("the snapshot is from a release that drops attributes; copying all users again")
		store.Position.Token = ""
	}
	state := fold.Restore(store.Position, store.Users, saveEvery)

	var mismatches []fold.Mismatch
	if store.Digests != nil {
		state, mismatches = fold.Verify(state, store.Digests)
	}
	for _, differing := range mismatches {
		log.Warn("the snapshot does not match its digest; copying the shard again", "shard", differing.Shard,
			"saved", differing.Saved.Users, "found", differing.Found.Users)
		m.mismatches.Inc()
	}

	log.Info("restored the snapshot", "partition", state.Position.Partition.String(), "users", state.Count,
		"resumes", state.Position.Token != "", "verified", store.Digests != nil)

	return state
}

// serve serves HTTP in the background, until the server is closed.
func serve(listener net.Listener, routes http.Handler) *http.Server {
	server := &http.Server{Handler: api.AllowHalfClose(closeAfterBody(routes)),
		ReadHeaderTimeout: headerTimeout, WriteTimeout: writeTimeout, IdleTimeout: idleTimeout}
	go func() { _ = server.Serve(listener) }() // Serve retries after a temporary error, such as too many open files

	return server
}

// probeTimeout is generous, because a slow process is not unhealthy. Whoever runs the check can end it sooner.
const probeTimeout = 10 * time.Second

// Probe returns the readiness of the local aggregator that runs with the given settings.
func Probe(s Settings) (readiness api.AggregatorReadiness, err error) {
	address, err := proc.Reach(s.Listen)
	if err != nil {
		return readiness, fmt.Errorf("--listen: %w", err)
	}

	source, err := certs.Start(s.TLS, shard.Identity{Cluster: s.Cluster, Role: shard.RoleGateway},
		slog.New(slog.DiscardHandler))
	if err != nil {
		return readiness, err
	}

	direct := http.Client{Timeout: probeTimeout, Transport: forward.NewTransport(source)}
	defer direct.CloseIdleConnections()

	response, err := direct.Get("http://" + address + "/readyz")
	if err != nil {
		return readiness, err
	}
	defer response.Body.Close()

	err = json.NewDecoder(io.LimitReader(response.Body, httpapi.MaxResponseBytes)).Decode(&readiness)
	if err != nil || readiness.Partition == "" {
		return readiness, fmt.Errorf("%s is not an aggregator: /readyz returned %s without a partition", address,
			response.Status)
	}

	return readiness, nil
}
