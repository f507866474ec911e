package cli

import (
	"encoding/json"
	"fmt"
	"strings"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
)

// allowOneDiskFlags are the flags of "tandem allow-one-disk".
type allowOneDiskFlags struct {
	httpapi.Flags
	outputFlags
}

// Help returns the details that kong prints for the command.
func (allowOneDiskFlags) Help() string {
	return "A shard refuses requests while its leader has no second disk for new writes. This command lets the shards " +
		"that are waiting now continue on one, until their other replica is back or rebuilt. If that disk fails " +
		"meanwhile, those writes are lost. Exit code: 0 done, 3 the gateway or a majority of the nodes is unavailable, 6 the " +
		"token is missing or insufficient."
}

// Run runs "tandem allow-one-disk".
func (flags allowOneDiskFlags) Run(std command.Streams) error {
	gateway, err := newClient(flags.Flags, command.ChangeTimeout)
	if err != nil {
		return err
	}
	result, err := httpapi.AllowOneDisk(gateway)
	if err != nil {
		return requestFailure(err)
	}
	if flags.Output == "json" {
		return json.NewEncoder(std.Out).Encode(result)
	}

	lines := []string{"no node that responds has a shard that waits for a second disk; nothing has changed"}
	if len(result.Shards) > 0 {
		lines[0] = fmt.Sprintf("shards %s continue on one disk each, until they have two replicas again; if that disk "+
			"fails, their new writes are lost",
			strings.Trim(fmt.Sprint(result.Shards), "[]"))
	}
	for _, n := range result.Silent {
		lines = append(lines, "the shards that "+n.Node+" leads are unchanged: "+n.Reason)
	}
	_, err = fmt.Fprintln(std.Out, strings.Join(lines, "\n"))

	return err
}
