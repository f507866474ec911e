package main

import (
	"fmt"

	"github.com/alecthomas/kong"

	"tandem/gateway/command"
	"tandem/internal/proc"
)

// commands has its own grammar, so that the aggregator neither accepts nor reads the server's settings.
type commands struct {
	Aggregator command.Aggregator `cmd:"" help:"Keep a partition of the users in memory, and serve it to gateways."`
}

// runCommand runs the command that args begin with.
func runCommand(args []string) {
	parser := kong.Must(&commands{}, kong.Name(proc.Program()), kong.DefaultEnvars("TANDEM"))
	if args[0] != "aggregator" {
		parser.Errorf("unknown command %q; to work with a running cluster, use the program tandem", args[0])
		parser.Exit(proc.ExitUsage)
	}

	parsed, err := parser.Parse(args)
	parser.FatalIfErrorf(err)
	command.PreferTokenFile(parsed)
	command.ReadPipes(parsed)
	parser.FatalIfErrorf(parsed.Run())
}

// printHelp prints the server's help, followed by the command.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	if err := kong.DefaultHelpPrinter(options, ctx); err != nil {
		return err
	}

	command := kong.Must(&commands{}).Model.Children[0]
	_, err := fmt.Fprintf(ctx.Stdout, "\nCommands:\n  %s\n    %s\n", command.Summary(), command.Help)

	return err
}
