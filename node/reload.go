package main

import (
	"io"
	"os"
	"slices"
	"sync/atomic"

	"github.com/alecthomas/kong"

	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/config"
)

// reloadable lists the flags that take effect without a restart.
var reloadable = []string{"slow-request", "log-format", "log-level"}

// runReload rereads the flags, the environment and the configuration file on each SIGHUP. If the new settings are
// invalid, the node keeps the current ones.
func runReload(node *bus.Node, slowRequest *atomic.Int64, current *kong.Application,
	signals <-chan os.Signal) {
	for range signals {
		var next config.Config
		parser, err := kong.New(&next, parserOptions(io.Discard, io.Discard, func(int) {})...)
		if err == nil {
			_, err = parser.Parse(os.Args[1:])
		}
		if err == nil {
			_, _, err = config.Check(next)
		}
		if err != nil {
			node.Log.Error("reload failed; keeping the current settings", "error", err)
			continue
		}

		applied, needRestart := proc.Renew(current, parser.Model, reloadable)
		current = parser.Model

		if slices.Contains(applied, "slow-request") {
			slowRequest.Store(int64(next.SlowRequest))
		}
		proc.SetLog(node.Output, next.LogSettings)
		node.Log.Info("settings reloaded", "taken", applied, "after a restart", needRestart)
	}
}
