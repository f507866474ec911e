package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/alecthomas/kong"
)

// requestTimeout limits each request of an import or an export.
const requestTimeout = 10 * time.Second

// commands is the grammar of the subcommands.
type commands struct {
	Status statusFlags `cmd:"" help:"Show the state of the cluster."`
	Import importFlags `cmd:"" help:"Create users from a file."`
	Export exportFlags `cmd:"" help:"Write all users to a file."`
	Purge  purgeFlags  `cmd:"" help:"Erase deleted data from the files of all nodes."`
}

// Run runs the subcommand that args name and returns its exit code. Like any kong program it exits by itself after
// --help or a usage error.
func Run(args []string, in io.Reader, out, log io.Writer) int {
	var flags commands
	parser := kong.Must(&flags, kong.Name("gateway"), kong.DefaultEnvars("TANDEM"), kong.Writers(out, log))
	parsed, err := parser.Parse(args)
	parser.FatalIfErrorf(err)

	switch name, _, _ := strings.Cut(parsed.Command(), " "); name {
	case "import":
		return runImport(flags.Import, in, log)
	case "export":
		return runExport(flags.Export, out, log)
	case "purge":
		return runPurge(flags.Purge, out, log)
	default:
		return runStatus(flags.Status, out, log)
	}
}

// PrintHelp prints the server's help, followed by the subcommands. They have a grammar of their own, so that they neither
// accept nor read the server's settings.
func PrintHelp(options kong.HelpOptions, ctx *kong.Context) error {
	if err := kong.DefaultHelpPrinter(options, ctx); err != nil {
		return err
	}

	text := "\nCommands:\n"
	for _, command := range kong.Must(&commands{}).Model.Children {
		text += fmt.Sprintf("  %s\n    %s\n\n", command.Summary(), command.Help)
	}
	_, err := fmt.Fprintln(ctx.Stdout, text+`Run "gateway <command> --help" for more information on a command.`)

	return err
}
