package cli

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

var updateReference = flag.Bool("update", false, "regenerate docs/reference/cli.md")

const (
	referencePath = "../docs/reference/cli.md"
	referenceMark = "<!-- Generated from --help. Do not edit; run: go test ./cli -run TestReferencePage -update -->\n"
)

func TestReferencePage(t *testing.T) {
	page, err := os.ReadFile(referencePath)
	written, _, _ := strings.Cut(string(page), referenceMark)
	want := written + referenceMark + renderReference(grammar())

	switch {
	case err == nil && *updateReference:
		err = os.WriteFile(referencePath, []byte(want), 0o644)
	case string(page) != want:
		t.Errorf("%s is stale; run this test with -update", referencePath)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// option is a flag or an argument, as the cells of a table.
type option struct{ name, variable, help string }

// optionTable has options in the order of their first use, and the commands that take each.
type optionTable struct {
	options  []option
	commands map[option][]string
}

// tabulate collects the options of some commands, including those of their subcommands.
func tabulate(nodes []*kong.Node) optionTable {
	table := optionTable{commands: map[option][]string{}}

	for _, node := range nodes {
		for _, o := range optionsOf(node) {
			if table.commands[o] == nil {
				table.options = append(table.options, o)
			}
			table.commands[o] = slices.Compact(append(table.commands[o], node.Name))
		}
	}
	return table
}

func optionsOf(node *kong.Node) (options []option) {
	for _, argument := range node.Positional {
		options = append(options, option{name: argument.Summary(), help: argument.Help})
	}
	for _, f := range node.Flags {
		o := option{name: strings.ReplaceAll(f.String(), `"`, ""), help: f.Help}
		if len(f.Envs) > 0 {
			o.variable = " (`" + f.Envs[0] + "`)"
		}
		if !f.Hidden {
			options = append(options, o)
		}
	}
	for _, child := range node.Children {
		options = append(options, optionsOf(child)...)
	}
	return options
}

// renderReference returns a section for each command, and one for the flags that several have.
func renderReference(root *kong.Node) string {
	visible := slices.DeleteFunc(slices.Clone(root.Children), func(n *kong.Node) bool { return n.Hidden })
	// The aggregator is a server, whose flags are in settings.md.
	all := tabulate(slices.DeleteFunc(slices.Clone(visible), func(n *kong.Node) bool { return n.Name == "aggregator" }))
	isShared := func(o option) bool { return len(all.commands[o]) > 1 && o.name[0] == '-' }

	var page strings.Builder
	for _, command := range visible {
		about := command.Help + " " + command.Detail
		if command.Leaf() && command.Detail != "" { // such a text repeats the summary
			about = command.Detail
		}
		fmt.Fprintf(&page, "\n## `tandem %s`\n\n%s", command.Name, paragraphs(about))
		if command.Name == "aggregator" {
			page.WriteString("\nIts flags are among the [settings](settings.md#gateway-aggregator).\n")
			continue
		}

		page.WriteString(renderSubcommands(command))
		own := slices.DeleteFunc(tabulate([]*kong.Node{command}).options, isShared)
		if command.Name == "sink" {
			page.WriteString("\nIt also takes the [aggregator's `--kafka` flags](settings.md#gateway-aggregator), except `--kafka-topic`.\n")
			i := slices.IndexFunc(visible, func(n *kong.Node) bool { return n.Name == "aggregator" })
			own = slices.DeleteFunc(own, func(o option) bool { return slices.Contains(optionsOf(visible[i]), o) })
		}
		page.WriteString(renderOptions(own, tabulate(command.Children).commands))
	}

	page.WriteString("\n## Shared flags\n")
	var headings []string
	groups := map[string][]option{}
	for _, o := range slices.DeleteFunc(all.options, func(o option) bool { return !isShared(o) }) {
		heading := "For `" + strings.Join(takers(root, o), "`, `") + "`:"
		if groups[heading] == nil {
			headings = append(headings, heading)
		}
		groups[heading] = append(groups[heading], o)
	}
	for _, heading := range headings {
		page.WriteString("\n" + paragraphs(heading) + renderOptions(groups[heading], nil))
	}
	return page.String()
}

// takers returns the commands below a node that declare an option.
func takers(node *kong.Node, o option) (paths []string) {
	if slices.Contains(optionsOf(&kong.Node{Flags: node.Flags}), o) {
		return []string{node.Path()}
	}
	for _, child := range node.Children {
		paths = append(paths, takers(child, o)...)
	}
	return paths
}

func renderSubcommands(command *kong.Node) (table string) {
	for i, child := range command.Children {
		if i == 0 {
			table = "\n| Command | Description |\n| --- | --- |\n"
		}
		usage := strings.TrimSuffix(child.Summary(), " [flags]")
		detail := strings.TrimSuffix(child.Detail, backupExitHelp) // the parent has said it
		table += fmt.Sprintf("| `%s` | %s |\n", usage, markdown(child.Help+" "+detail))
	}
	return table
}

// renderOptions returns a table, which names the subcommands of an option that is not for all of them.
func renderOptions(options []option, subcommands map[option][]string) (table string) {
	for i, o := range options {
		if i == 0 {
			table = "\n| Option | Description |\n| --- | --- |\n"
		}
		only := ""
		if names := subcommands[o]; names != nil {
			only = "*" + strings.Join(names, ", ") + ":* "
		}
		table += fmt.Sprintf("| `%s` | %s%s%s |\n", o.name, only, markdown(o.help), o.variable)
	}
	return table
}

var (
	flagInText = regexp.MustCompile(`\B--[a-z][a-z-]*`)
	lineOfText = regexp.MustCompile(`(.{1,120})(?: |$)`)
)

func markdown(help string) string {
	escaped := strings.NewReplacer("|", `\|`, "<", `\<`).Replace(strings.TrimSpace(help))
	return flagInText.ReplaceAllString(escaped, "`$0`")
}

// paragraphs returns a help text in wrapped lines, with its exit codes apart.
func paragraphs(help string) string {
	text, codes, found := strings.Cut(markdown(help), " Exit code:")
	text = lineOfText.ReplaceAllString(text, "$1\n")
	if found {
		text += "\n" + lineOfText.ReplaceAllString("Exit code:"+codes, "$1\n")
	}
	return text
}
