package cli

import (
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
	"github.com/spf13/cobra"

	"tandem/cli/internal/command"
)

// Kong has no shell completion, but cobra does, so we copy kong's commands and flags into cobra. Cobra's scripts run
// this program to complete each word, and therefore stay valid across upgrades.

// completionFlags are the flags of "tandem completion".
type completionFlags struct {
	Shell string `arg:"" help:"bash, zsh or fish." enum:"bash,zsh,fish"`
}

// Help returns the details that kong prints for the command.
func (completionFlags) Help() string {
	return "Prints a script to load in the shell's start-up file. In bash, install bash-completion and use " +
		"source <(…). In zsh, use source <(…) after compinit. In fish, use … | source."
}

// Run runs "tandem completion".
func (flags completionFlags) Run(std command.Streams, parsed *kong.Context) error {
	root := &cobra.Command{Use: parsed.Model.Name}

	switch flags.Shell {
	case "bash":
		return root.GenBashCompletionV2(std.Out, true)
	case "zsh":
		return root.GenZshCompletion(std.Out)
	default:
		return root.GenFishCompletion(std.Out, true)
	}
}

// isCompletionRequest reports whether a shell's completion script started the program.
func isCompletionRequest(args []string) bool {
	return len(args) > 0 && (args[0] == cobra.ShellCompRequestCmd || args[0] == cobra.ShellCompNoDescRequestCmd)
}

// complete prints the candidates for the last of args, and returns the exit code.
func complete(grammar *kong.Application, args []string, out io.Writer) int {
	root := &cobra.Command{Use: grammar.Name}
	copies := map[*kong.Node]*cobra.Command{grammar.Node: root}

	for pending := slices.Clone(grammar.Children); len(pending) > 0; {
		node := pending[0]
		pending = append(pending[1:], node.Children...)
		command := copyCommand(node)
		copies[node] = command
		copies[node.Parent].AddCommand(command)

		if len(node.Positional) > 0 {
			command.ValidArgsFunction = cobra.FixedCompletions(candidates(node.Positional[0]))
		}
		for _, flag := range node.Flags {
			values := cobra.FixedCompletions(candidates(flag.Value))
			_ = command.RegisterFlagCompletionFunc(flag.Name, values) // fails only for an unknown or repeated flag
		}
	}

	root.SetArgs(args)
	root.SetOut(out)
	root.SetErr(io.Discard)
	if root.Execute() != nil {
		return command.Failed
	}

	return 0
}

// copyCommand describes a command and its flags to cobra.
func copyCommand(node *kong.Node) *cobra.Command {
	command := &cobra.Command{Use: node.Name, Short: node.Help, Hidden: node.Hidden,
		ValidArgsFunction: cobra.NoFileCompletions,
		Run:               func(*cobra.Command, []string) {}} // cobra does not offer a command that has no Run function

	flags := command.PersistentFlags()
	for _, flag := range node.Flags {
		short := ""
		if flag.Short != 0 {
			short = string(flag.Short)
		}

		switch {
		case flag.IsBool():
			flags.BoolP(flag.Name, short, false, flag.Help)
		case flag.IsCumulative():
			flags.StringArrayP(flag.Name, short, nil, flag.Help)
		default:
			flags.StringP(flag.Name, short, "", flag.Help)
		}
		flags.Lookup(flag.Name).Hidden = flag.Hidden
	}

	return command
}

// candidates returns the words that a flag or an argument may be, and whether the shell should offer paths.
func candidates(value *kong.Value) ([]string, cobra.ShellCompDirective) {
	switch {
	case value.Enum != "":
		words := slices.DeleteFunc(value.EnumSlice(), func(word string) bool { return word == "" })
		return words, cobra.ShellCompDirectiveNoFileComp
	case value.Tag.Has("complete"): // the usual values, where others are valid too
		return strings.Split(value.Tag.Get("complete"), ","), cobra.ShellCompDirectiveNoFileComp
	case value.Tag.PlaceHolder == "DIR":
		return nil, cobra.ShellCompDirectiveFilterDirs
	case value.Tag.PlaceHolder == "FILE", value.Name == "file", value.Name == "rejected":
		return nil, cobra.ShellCompDirectiveDefault
	}

	return nil, cobra.ShellCompDirectiveNoFileComp
}
