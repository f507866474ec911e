package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/alecthomas/kong"

	"tandem/client/httpapi"
	"tandem/gateway/api"
	"tandem/shard"
)

// privateCommands is the grammar of "tandem private".
type privateCommands struct {
	httpapi.Flags
	outputFlags

	List   privateListFlags   `cmd:"" help:"Print the keys of the private attributes."`
	Add    privateChangeFlags `cmd:"" help:"Make an attribute private, and wait until no gateway serves it unasked."`
	Remove privateChangeFlags `cmd:"" help:"Make an attribute public again. Its values stay, and everyone can read them."`
}

// Help returns the details that kong prints for the command.
func (privateCommands) Help() string {
	return "A change requires the admin role, and is safe to repeat. While an attribute is private, the nodes refuse " +
		"gateways and direct clients of earlier releases. Exit code: 0 done, 2 the change has begun but not finished, " +
		"3 the gateway or the cluster is unavailable, 5 refused, 6 the token is missing or insufficient, 80 invalid flags."
}

// ProvideClient is called by kong, which passes the result to the subcommand's Run.
func (private privateCommands) ProvideClient(parsed *kong.Context) (httpapi.Client, error) {
	return newClient(private.Flags, adminTimeout(parsed))
}

// ProvidePrinter is like ProvideClient, for the chosen output format.
func (private privateCommands) ProvidePrinter(std streams) printer {
	return printer{std, private.Output == "json"}
}

// privateListFlags are the flags of "tandem private list".
type privateListFlags struct{}

// Run runs "tandem private list".
func (privateListFlags) Run(out printer, gateway httpapi.Client) error {
	keys, err := httpapi.PrivateKeys(gateway)
	if err != nil {
		return requestFailure(err)
	}

	return printResult(out, api.PrivateKeys{Keys: append([]string{}, keys...)}, strings.Join(append(keys, ""), "\n"), "")
}

// privateChangeFlags are the flags of "tandem private add" and "tandem private remove".
type privateChangeFlags struct {
	Key string `arg:"" help:"The key of a top-level attribute, such as password."`
}

// Validate is called by kong.
func (flags privateChangeFlags) Validate() error { return shard.CheckPrivate(flags.Key) }

// Run runs either command.
func (flags privateChangeFlags) Run(out printer, gateway httpapi.Client, parsed *kong.Context) error {
	adds, state := parsed.Selected().Name == "add", "public"
	if adds {
		state = "private"
	}

	switch err := httpapi.SetPrivate(gateway, flags.Key, adds); {
	case httpapi.ProblemOf(err).Code == api.CodeUncertain:
		return exitError{ExitIncomplete, err}
	case err != nil:
		return requestFailure(err)
	}

	return printResult(out, map[string]any{"key": flags.Key, "private": adds},
		fmt.Sprintf("the attribute %s is %s\n", flags.Key, state), "")
}

// notePrivate says which private attributes a command has left out, and returns their keys.
func notePrivate(gateway httpapi.Client, log io.Writer) []string {
	keys, err := httpapi.PrivateKeys(gateway)
	if err != nil {
		fmt.Fprintln(log, "note: any private attributes were left out; cannot list them:", printable(err.Error()))
	}
	fmt.Fprint(log, printableLines(httpapi.LeftOut(gateway, keys)))

	return keys
}
