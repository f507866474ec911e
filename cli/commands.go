package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/alecthomas/kong"

	"tandem/cli/dev"
	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	gatewaycommand "tandem/gateway/command"
	"tandem/internal/proc"
)

// Exit codes that several commands share.
const (
	ExitIncomplete  = command.Incomplete  // import, export, changes, index, backup and restore
	ExitUnreachable = command.Unreachable // user, status, changes, sink, purge, nodes, index, backup and restore
)

// newClient returns the client of a command whose exit code for an unusable gateway is ExitUnreachable.
func newClient(flags httpapi.Flags, timeout time.Duration) (httpapi.Client, error) {
	gateway, err := httpapi.New(flags, timeout)
	if err != nil {
		return gateway, command.Exit(ExitUnreachable, err)
	}

	return gateway, nil
}

// requestFailure wraps a request's error with the exit code for its HTTP status.
func requestFailure(err error) error {
	text := printable(err.Error())
	return command.Exit(failureCode(err), errors.New(text))
}

// failureCode returns the exit code for a request's error.
func failureCode(err error) int {
	code := ExitUnreachable

	switch httpapi.StatusOf(err) {
	case http.StatusNotFound:
		code = exitNotFound
	case http.StatusConflict, http.StatusPreconditionFailed:
		code = exitConflict
	case http.StatusUnauthorized, http.StatusForbidden:
		code = exitDenied
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		code = command.Failed
	}

	return code
}

// commands is the grammar of the subcommands.
type commands struct {
	Dev            devFlags                  `cmd:"" help:"Run a cluster on this machine."`
	User           userCommands              `cmd:"" help:"Read and change users."`
	Status         statusFlags               `cmd:"" help:"Show the state of the cluster."`
	Import         importFlags               `cmd:"" help:"Create users from a file."`
	Export         exportFlags               `cmd:"" help:"Write all users, or those that match filters, to a file."`
	Backup         backupCommands            `cmd:"" help:"Back up all users to a directory, or verify a backup."`
	Offsite        offsiteFlags              `cmd:"" help:"Copy a backup to a restic repository, and expire old copies."`
	Restore        restoreFlags              `cmd:"" help:"Create the users of a backup, as they were at any time that it covers."`
	Changes        changesFlags              `cmd:"" help:"Print the change feed: all users, then every write."`
	Sink           sinkFlags                 `cmd:"" help:"Publish the change feed to Kafka."`
	Purge          purgeFlags                `cmd:"" help:"Erase deleted data from the files of all nodes."`
	Init           initFlags                 `cmd:"" help:"Found a new cluster of empty nodes."`
	Nodes          nodesCommands             `cmd:"" help:"List, add, drain and replace nodes."`
	AcceptLoss     acceptLossFlags           `cmd:"" help:"Let shards that have lost writes continue from their best copies."`
	Index          indexCommands             `cmd:"" help:"List, create and drop indexes and unique constraints."`
	Private        privateCommands           `cmd:"" help:"List, add and remove private attributes, which responses leave out."`
	AllowOneDisk   allowOneDiskFlags         `cmd:"" help:"Let the shards that wait for a second disk continue on one."`
	AllowAnonymous allowAnonymousFlags       `cmd:"" help:"Let gateways without tokens serve a cluster that has required them."`
	Aggregator     gatewaycommand.Aggregator `cmd:"" help:"Keep a partition of the users in memory, and serve it to gateways."`
	Version        versionFlags              `cmd:"" help:"Print the version."`
	Completion     completionFlags           `cmd:"" help:"Print a script that completes commands in a shell."`
	Guard          dev.GuardCommand          `cmd:"" hidden:"" help:"Stop a cluster when the process that runs it has exited."`

	VersionFlag proc.VersionFlag `name:"version" help:"Print the version and exit." env:"-" hidden:""`
}

const description = "Works with a Tandem cluster through one of its gateways, or runs a cluster on this machine."

// Run runs the subcommand that args name and returns its exit code. Like any kong program it exits by itself after
// --help or a usage error.
func Run(args []string, in io.Reader, out, log io.Writer) int {
	var flags commands
	ordered := inGrammarOrder(args)
	parser := kong.Must(&flags, append(grammarOptions(out, log), withoutOtherCommands(ordered))...)
	if isCompletionRequest(args) {
		return complete(parser.Model, args, out)
	}

	parsed, err := parser.Parse(ordered)
	parser.FatalIfErrorf(err)
	gatewaycommand.PreferTokenFile(parsed)
	gatewaycommand.ReadPipes(parsed)

	std := command.NewStreams(in, out, log)

	return command.ReportExit(std, parsed.Run(std))
}

// grammarOptions configures the parser of the subcommands.
func grammarOptions(out, log io.Writer) []kong.Option {
	return []kong.Option{kong.Name(proc.Program()), kong.Description(description), kong.DefaultEnvars("TANDEM"),
		kong.Writers(out, log), kong.Vars{"version": versionLine()}, valueDecoder(parseUserID),
		valueDecoder(parseExactText), valueDecoder(parseDecimal), valueDecoder(parseEntityTag),
		valueDecoder(parseSoughtEmail), valueDecoder(parseNewNode), valueDecoder(parseBackupDir),
		valueDecoder(parseKeepPeriod), valueDecoder(parseJSONObject), valueDecoder(parseIDOrEmail),
		valueDecoder(parseAmount), valueDecoder(parseElement),
		kong.Help(printGroupedHelp)}
}

// withoutOtherCommands drops from the grammar all subcommands but the one that args begin with, if they begin with one.
// Building the whole grammar takes longer than most commands do.
func withoutOtherCommands(args []string) kong.Option {
	var others []string
	isNamed := false

	for field := range reflect.TypeFor[commands]().Fields() {
		if _, isCommand := field.Tag.Lookup("cmd"); !isCommand {
			continue
		}
		if len(args) > 0 && args[0] == commandName(field.Name) {
			isNamed = true
		} else {
			others = append(others, field.Name)
		}
	}
	if !isNamed {
		return kong.IgnoreFields()
	}

	return kong.IgnoreFields(`^commands\.(` + strings.Join(others, "|") + `)$`)
}

// commandName returns the name that kong gives to a field of commands, such as accept-loss for AcceptLoss.
func commandName(field string) string {
	var name []rune
	for i, r := range field {
		if i > 0 && unicode.IsUpper(r) {
			name = append(name, '-')
		}
		name = append(name, unicode.ToLower(r))
	}

	return string(name)
}

// commandGroups arranges the top-level commands for --help.
var commandGroups = []struct{ title, names string }{
	{"Commands for users", "user import export index private"},
	{"Commands for the cluster", "init status nodes purge allow-one-disk accept-loss allow-anonymous dev"},
	{"Commands for backups", "backup restore offsite"},
	{"Commands for the change feed", "changes sink aggregator"},
	{"Commands for this program", "version completion"},
}

// printGroupedHelp prints the help of a command, or without one only the top-level commands. Kong's own groups would
// also rename the headings in the help of each command.
func printGroupedHelp(options kong.HelpOptions, ctx *kong.Context) error {
	if ctx.Selected() != nil {
		return kong.DefaultHelpPrinter(options, ctx)
	}

	summaries := map[string]string{}
	for _, command := range ctx.Model.Children {
		summaries[command.Name] = command.Help
	}

	text := "Usage: " + ctx.Model.Name + " <command> [flags]\n\n" + wrapped("", description) +
		"\nFlags:\n  -h, --help    " + ctx.Model.HelpFlag.Help + "\n"
	for _, group := range commandGroups {
		text += "\n" + group.title + ":\n"
		for name := range strings.FieldsSeq(group.names) {
			text += wrapped(fmt.Sprintf("  %-17s", name), summaries[name])
		}
	}
	_, err := fmt.Fprintf(ctx.Stdout, "%s\nRun \"%s <command> --help\" for more information on a command.\n", text,
		ctx.Model.Name)

	return err
}

// leadingFlags are the flags that may also precede the subcommand, as in etcdctl and kubectl. Each takes a value.
var leadingFlags = []string{"--gateway", "--token", "--token-file", "--ca", "--output", "-o"}

// inGrammarOrder rewrites args for kong: it moves leadingFlags behind the subcommand that they belong to. It turns an
// empty command line, and "help COMMAND", into a request for --help.
func inGrammarOrder(args []string) []string {
	flags, rest := cutLeadingFlags(args)

	switch {
	case len(rest) == 0 && len(flags) > 0:
		return nil // flags without a command: kong then prints a usage error, which lists the commands
	case len(rest) == 0:
		return []string{"--help"}
	case rest[0] == "help":
		return slices.Concat(rest[1:], []string{"--help"})
	case rest[0] == "--help", rest[0] == "-h":
		return rest
	}

	return slices.Concat(rest[:1], flags, rest[1:])
}

// cutLeadingFlags splits args into the leadingFlags at their start, with their values, and the rest.
func cutLeadingFlags(args []string) (flags, rest []string) {
	end := 0

	for end < len(args) {
		name, _, hasValue := strings.Cut(args[end], "=")

		switch {
		case !hasValue && slices.Contains(leadingFlags, name):
			end = min(end+2, len(args))
		case slices.Contains(leadingFlags, name), strings.HasPrefix(name, "-o"): // such as -ojson
			end++
		default:
			return args[:end], args[end:]
		}
	}

	return args, nil
}

// refuseRepeats fails if one of the named flags is given twice. It is for flags that select users: kong would use only
// the last value, and the output could be mistaken for the users that match either value.
func refuseRepeats(parsed *kong.Context, names ...string) error {
	given := map[string]bool{}

	for _, step := range parsed.Path {
		if step.Flag == nil || !slices.Contains(names, step.Flag.Name) {
			continue
		}
		if given[step.Flag.Name] {
			return fmt.Errorf("--%s can be given only once; run the command once for each value", step.Flag.Name)
		}
		given[step.Flag.Name] = true
	}

	return nil
}

// versionFlags are the flags of "tandem version".
type versionFlags struct {
	outputFlags
}

// Run runs "tandem version".
func (flags versionFlags) Run(std command.Streams) error {
	if flags.Output == "json" {
		labels := proc.BuildLabels(proc.Program())
		delete(labels, "rocksdb") // only the node program is linked with RocksDB
		return json.NewEncoder(std.Out).Encode(labels)
	}

	_, err := fmt.Fprintln(std.Out, versionLine())

	return err
}

func versionLine() string { return proc.Program() + " " + proc.Build() }
