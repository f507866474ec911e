package cli

import (
	"fmt"
	"net/http"
	"os"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"tandem/cli/backup/manifest"
	"tandem/wire/proc"
)

// serveBackupMetrics serves /metrics in the background, until the server is closed.
func serveBackupMetrics(address, dir string) (*http.Server, error) {
	listener, err := proc.Listen(address)
	if err != nil {
		return nil, fmt.Errorf("--metrics-listen: %w", err)
	}

	opts := prometheus.GaugeOpts{Name: "tandem_backup_restorable_timestamp_seconds",
		Help: "The newest time that the backup can restore, or 0 if there is none."}
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewGaugeFunc(opts, func() float64 { return newestRestorable(dir) }))

	routes := http.NewServeMux()
	routes.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	server := &http.Server{Handler: routes, ReadTimeout: requestTimeout, WriteTimeout: requestTimeout}
	go func() { _ = server.Serve(listener) }() // it retries after a temporary error

	return server, nil
}

// newestRestorable returns a Unix time, or 0. It reads the manifest as a restore would, so that neither uncommitted
// lines nor a directory that is gone count.
func newestRestorable(path string) float64 {
	dir, err := os.OpenRoot(path)
	if err != nil {
		return 0
	}
	defer dir.Close()

	m, err := manifest.Read(dir)
	if err != nil || len(m.Ranges) == 0 {
		return 0
	}

	return float64(m.Ranges[len(m.Ranges)-1].Until.UnixMilli()) / 1000
}
