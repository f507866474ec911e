package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"tandem/cli/internal/command"
	"tandem/cli/progress"
	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/wire/api"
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
	return "A change requires the admin role, and is safe to repeat. Exit code: 0 done, 2 the change has begun " +
		"but not finished, 3 the gateway or the cluster is unavailable, 5 refused, 6 the token is missing or " +
		"insufficient, 80 invalid flags."
}

// ProvideClient is called by kong, which passes the result to the subcommand's Run.
func (private privateCommands) ProvideClient(parsed *kong.Context) (httpapi.Client, error) {
	return newClient(private.Flags, adminTimeout(parsed))
}

// ProvidePrinter is like ProvideClient, for the chosen output format.
func (private privateCommands) ProvidePrinter(std command.Streams) printer {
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
	Key string `arg:"" help:"The key of a top-level attribute, such as password or attributes.password."`
}

// Validate is called by kong.
func (flags privateChangeFlags) Validate() error {
	return shard.CheckPrivate(strings.TrimPrefix(flags.Key, shard.AttributePrefix))
}

// fieldName matches the fields of a user, which people may take for attributes.
var fieldName = regexp.MustCompile(`(?i)^(id|name|email|group|created|updated|attributes)$`)

// Run runs either command.
func (flags privateChangeFlags) Run(out printer, gateway httpapi.Client, parsed *kong.Context) error {
	key := strings.TrimPrefix(flags.Key, shard.AttributePrefix)
	adds, state := parsed.Selected().Name == "add", "public"
	if adds {
		state = "private"
	}

	switch err := httpapi.SetPrivate(gateway, key, adds); {
	case httpapi.ProblemOf(err).Code == api.CodeUncertain:
		return command.Exit(ExitIncomplete, err)
	case err != nil:
		return requestFailure(err)
	}

	err := printResult(out, map[string]any{"key": key, "private": adds},
		fmt.Sprintf("the attribute %s is %s\n", key, state), "")
	if adds && fieldName.MatchString(flags.Key) {
		fmt.Fprintf(out.Log, "warning: this hides only attributes.%s; every reader still sees the field %s, which cannot "+
			"be private\n", key, strings.ToLower(key))
	} else if adds {
		noteUnused(gateway, out.Log, key)
	}

	return err
}

// unusedTimeout bounds the scan of noteUnused, which only gives advice.
const unusedTimeout = 5 * time.Second

// noteUnused says if no user has the attribute under a path of keys. That is no error, because a key is best marked
// before its first use.
func noteUnused(gateway httpapi.Client, log io.Writer, path ...string) {
	ctx, cancel := context.WithTimeout(context.Background(), unusedTimeout)
	defer cancel()

	field := "attributes"
	for _, key := range path {
		quoted, _ := json.Marshal(key) // cannot fail for a string
		field += "." + string(quoted)
	}
	query := url.Values{"filter": {field + ":*"}, "limit": {"1"}, "fields": {"id"}}
	key := strings.Join(path, ".")

	switch page, err := httpapi.ListUsers(httpapi.WithContext(ctx, gateway), query); {
	case err != nil:
		fmt.Fprintf(log, "note: cannot tell whether any user has the attribute %q: %s\n", key,
			progress.Printable(err.Error()))
	case len(page.Users) == 0:
		fmt.Fprintf(log, "note: no user has the attribute %q yet; if some should, check its spelling and case\n", key)
	}
}

// notePrivate says which private attributes a command has left out, and returns their keys.
func notePrivate(gateway httpapi.Client, log io.Writer) []string {
	keys, err := httpapi.PrivateKeys(gateway)
	if err != nil {
		fmt.Fprintln(log, "note: any private attributes were left out; cannot list them:", printable(err.Error()))
	}
	fmt.Fprint(log, command.PrintableLines(httpapi.LeftOut(gateway, keys)))

	return keys
}
