package cli

import (
	"fmt"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
)

// allowAnonymousFlags are the flags of "tandem allow-anonymous".
type allowAnonymousFlags struct {
	httpapi.Flags
	outputFlags
}

// Help returns the details that kong prints for the command.
func (allowAnonymousFlags) Help() string {
	return "Once a gateway has started with tokens, its cluster requires them, and a gateway without them serves " +
		"nobody. This command ends that, until a gateway starts with tokens again. Send it to a gateway that takes " +
		"tokens, with the admin role. Exit code: 0 done, 3 the gateway or the cluster is unavailable, 5 refused, " +
		"6 the token is missing or insufficient."
}

// Run runs "tandem allow-anonymous".
func (flags allowAnonymousFlags) Run(std command.Streams) error {
	gateway, err := newClient(flags.Flags, command.ChangeTimeout)
	if err != nil {
		return err
	}
	if err = httpapi.AllowAnonymous(gateway); err != nil {
		return requestFailure(err)
	}

	result := "A gateway without tokens now serves everyone who can reach it."
	if flags.Output == "json" {
		result = `{"tokensRequired":false}`
	}
	_, err = fmt.Fprintln(std.Out, result)

	return err
}
