package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/wire/api"
)

// initInterval is the pause between two requests of "tandem init".
const initInterval = 250 * time.Millisecond

// initFlags are the flags of "tandem init".
type initFlags struct {
	httpapi.Flags
	Timeout time.Duration `help:"How long to wait for the gateway and all nodes, and then for the cluster to serve." default:"20s" env:"-"`
	outputFlags
}

// Help returns the details that kong prints for the command.
func (initFlags) Help() string {
	return "Empty nodes serve nobody until this command founds their cluster, because they cannot tell a first start " +
		"from missing volumes. All nodes must run. If the cluster exists, nothing changes. Exit code: 0 done, 3 the " +
		"gateway or the cluster is unavailable, 5 the gateway belongs to an earlier cluster, 6 the token is missing or " +
		"insufficient."
}

// Run runs "tandem init".
func (flags initFlags) Run(std command.Streams) error {
	gateway, err := newClient(flags.Flags, command.ChangeTimeout)
	if err != nil {
		return err
	}

	// The processes may only just have been started.
	deadline := time.Now().Add(flags.Timeout)
	result, err := httpapi.Init(gateway)
	for told := false; isStarting(err) && time.Now().Before(deadline); told = true {
		if !told {
			fmt.Fprintf(std.Log, "%s: retrying for up to %v: %s\n", proc.Program(), flags.Timeout, printable(err.Error()))
		}
		time.Sleep(initInterval)
		result, err = httpapi.Init(gateway)
	}
	if err != nil {
		return requestFailure(err)
	}

	outcome := "The cluster exists already; nothing has changed."
	if result.Founded {
		outcome = "The cluster is founded."
	}
	if !awaitServing(gateway, result.Founded, time.Now().Add(flags.Timeout)) {
		return command.Exit(ExitUnreachable, errors.New(outcome+" It does not serve yet; see `tandem status`"))
	}

	if flags.Output == "json" {
		return json.NewEncoder(std.Out).Encode(result)
	}
	_, err = fmt.Fprintln(std.Out, outcome)

	return err
}

// isStarting reports whether a request has failed because the gateway or a node does not respond.
func isStarting(err error) bool {
	status := httpapi.StatusOf(err)
	return err != nil && (status == 0 || status >= http.StatusBadGateway)
}

// awaitServing reports whether all shards are served before the deadline. In a new cluster all nodes must be ready too,
// which they are only once the unique constraints of --indexes exist.
func awaitServing(gateway httpapi.Client, isNew bool, deadline time.Time) bool {
	isUnserved := func(s api.ShardOverview) bool { return !s.Served }
	isUnready := func(n api.NodeOverview) bool { return isNew && n.State != "live" }

	for {
		_, o, err := httpapi.Status(gateway)
		serves := err == nil && !slices.ContainsFunc(o.Shards, isUnserved) && !slices.ContainsFunc(o.Nodes, isUnready)
		if serves || time.Now().After(deadline) {
			return serves
		}
		time.Sleep(initInterval)
	}
}
