package cli

import (
	"fmt"
	"net/http"
	"os"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/cli/internal/command"
	"tandem/internal/proc"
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

	offsite := prometheus.NewDesc("tandem_backup_offsite_timestamp_seconds",
		"When the last off-site copy succeeded, or 0 if every attempt has failed.", nil, nil)
	registry.MustRegister(prometheus.CollectorFunc(func(metrics chan<- prometheus.Metric) {
		if seconds, attempted := directory.LastOffsite(dir); attempted {
			metrics <- prometheus.MustNewConstMetric(offsite, prometheus.GaugeValue, seconds)
		}
	}))

	routes := http.NewServeMux()
	routes.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	server := &http.Server{Handler: routes, ReadTimeout: command.RequestTimeout, WriteTimeout: command.RequestTimeout}
	go func() { _ = server.Serve(listener) }() // it retries after a temporary error

	return server, nil
}

// newestRestorable returns a Unix time, or 0. It reads the manifest as a restore would, so that neither uncommitted
// lines nor a directory that is gone count.
func newestRestorable(path string) float64 {
	m, err := readManifest(path)
	if err != nil || len(m.Ranges) == 0 {
		return 0
	}

	return float64(manifest.Newest(m).UnixMilli()) / 1000
}

// readManifest returns the manifest of the backup at a path.
func readManifest(path string) (manifest.Manifest, error) {
	dir, err := os.OpenRoot(path)
	if err != nil {
		return manifest.Manifest{}, err
	}
	defer dir.Close()

	return directory.Read(dir)
}
