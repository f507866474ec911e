package main

import (
	"io"
	"os"
	"slices"

	"github.com/alecthomas/kong"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/wire/proc"
)

// reloadable names the settings that a node takes while it runs, by their flags. The list never changes.
var reloadable = []string{"slow-request", "log-format", "log-level"}

// runReload is the loop that reads the settings anew at each SIGHUP, from the same flags, environment and file. now has
// those that count. What is wrong is refused, and changes nothing.
func runReload(node *bus.Node, now *kong.Application, asked <-chan os.Signal) {
	for range asked {
		next := config.Config{}
		parser, err := kong.New(&next, flags(io.Discard, io.Discard, func(int) {})...)
		if err == nil {
			_, err = parser.Parse(os.Args[1:])
		}
		if err == nil {
			_, _, err = config.Check(next)
		}
		if err != nil {
			node.Log.Error("the settings cannot be used; those before still count", "error", err)
			continue
		}
		taken, waiting := proc.Renew(now, parser.Model, reloadable)
		now = parser.Model
		if slices.Contains(taken, "slow-request") {
			<-node.SlowRequest
			node.SlowRequest <- next.SlowRequest
		}
		proc.SetLog(node.Output, next.LogSettings)
		node.Log.Info("the settings were read anew", "taken", taken, "after a restart", waiting)
	}
}
