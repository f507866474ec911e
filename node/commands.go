package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/alecthomas/kong"

	"tandem/internal/proc"
	"tandem/node/certtool"
	"tandem/node/offline"
)

// subcommands are what the program can do instead of serving. They have a parser of their own, because with a shared
// one, kong would apply the server's flags and environment variables, such as those for --data, to every subcommand.
type subcommands struct {
	AcceptLoss offline.AcceptLoss `cmd:"" help:"Accept the loss of corrupt data that has no other replica."`
	Certs      certtool.Command   `cmd:"" help:"Create, renew and list the certificates of a cluster."`
	Copies     offline.Copies     `cmd:"" help:"Print what a stopped or set-aside store has of each shard, as JSON."`
	Discard    offline.Discard    `cmd:"" help:"Discard one of a shard's two replicas when they differ."`
	Export     offline.Export     `cmd:"" help:"Write the users of a dropped replica, or of a stopped or set-aside store, to a file."`
	Forget     offline.Forget     `cmd:"" help:"Delete a dropped replica that was set aside."`
	Migrate    offline.Migrate    `cmd:"" help:"Prepare the data directory of a cluster older than v0.11.0."`
	Recover    offline.Recover    `cmd:"" help:"Rebuild a cluster from data directories restored from copies."`
}

// commandParser returns the parser of the commands.
func commandParser() *kong.Kong {
	return kong.Must(&subcommands{}, kong.Name(proc.Program()), kong.BindTo(os.Stdout, (*io.Writer)(nil)))
}

// namesCommand reports whether the arguments begin with a command. The server takes only flags.
func namesCommand(args []string) bool {
	return len(args) > 0 && !strings.HasPrefix(args[0], "-")
}

// runCommand runs the command given in args. If the command fails, the process exits.
func runCommand(args []string) {
	parser := commandParser()
	command, err := parser.Parse(args)
	parser.FatalIfErrorf(err)

	if err := command.Run(); err != nil {
		fmt.Fprintln(os.Stderr, "node:", err)
		os.Exit(1)
	}
}

// printHelp prints the server's flags, followed by the commands.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	if err := kong.DefaultHelpPrinter(options, ctx); err != nil {
		return err
	}

	table := tabwriter.NewWriter(ctx.Stdout, 0, 0, 4, ' ', 0)
	fmt.Fprintln(table, "\nCommands:")
	for _, command := range commandParser().Model.Children {
		fmt.Fprintf(table, "  %s\t%s\n", command.Name, command.Help)
	}
	fmt.Fprintln(table, "\nRun \"node <command> --help\" for more information on a command.")
	return table.Flush()
}
