// Direct runs one round of "make compare" against a running cluster, through package client. It is a program of its
// own so that its memory is that of a small application.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime/pprof"

	"github.com/alecthomas/kong"

	"tandem/bench/callers"
)

type flags struct {
	callers.Load
	JSON    bool   `help:"Print the samples as JSON, and exit with 0 even if they have failed requests."`
	Profile string `help:"File for a CPU profile of this process." type:"path"`
}

func main() {
	var f flags
	parsed := kong.Parse(&f, kong.Description("Measure a running cluster's throughput through the Go client."))
	parsed.FatalIfErrorf(run(f))
}

func run(f flags) error {
	if f.Profile != "" {
		file, err := os.Create(f.Profile)
		if err != nil {
			return err
		}
		defer file.Close()

		if err := pprof.StartCPUProfile(file); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}

	samples, err := callers.Run(context.Background(), f.Load)
	if err != nil {
		return err
	}
	if f.JSON {
		return json.NewEncoder(os.Stdout).Encode(samples)
	}

	for _, s := range samples {
		fmt.Printf("%s: %.0f/s; p50 %.2f, p99 %.2f, max %.0f ms; CPU: servers %.1f, client %.1f µs; peak %.0f MiB\n",
			s.Operation, s.Rate, s.P50, s.P99, s.Max, s.ServerCPU, s.ClientCPU, s.ClientMemory)
		if s.Failed > 0 {
			err = errors.Join(err, fmt.Errorf("%d %ss failed: %s", s.Failed, s.Operation, s.Failure))
		}
	}
	return err
}
