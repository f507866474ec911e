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

// guides has the section of the manual that explains a command. The page links to it instead of repeating the long
// description, which --help needs because it must stand alone.
var guides = map[string]string{
	"import":          "[Import](../import-export.md#import)",
	"export":          "[Export](../import-export.md#export)",
	"backup create":   "[Backup and restore](../backup.md)",
	"offsite":         "[Copy it off the site](../backup.md#copy-it-off-the-site)",
	"restore":         "[Backup and restore](../backup.md#restore-into-a-new-cluster)",
	"user erase":      "[Erase a user](../backup.md#erase-a-user)",
	"user list":       "[Order and pages](../queries.md#order-and-pages)",
	"index":           "[Indexes](../queries.md#indexes)",
	"sink":            "[Kafka](../feed.md#kafka)",
	"purge":           "[Purge deleted users](../operations.md#purge-deleted-users)",
	"init":            "[Found a cluster](../operations.md#found-a-cluster)",
	"accept-loss":     "[Accept data loss](../troubleshooting.md#accept-data-loss)",
	"allow-one-disk":  "[Witnesses](../operations.md#witnesses)",
	"allow-anonymous": "[Tokens](../../SECURITY.md#tokens)",
	"aggregator":      "[Event-sourced reads](../internals/events.md)",
}

const tokenExitCode = "6 the token is missing or insufficient"

var (
	// usualExitCodes are listed in the written part of the page, for all commands that have tokenExitCode.
	usualExitCodes = []string{"0 done", "0 done or a dry run", "1 invalid request",
		"3 the gateway or the cluster is unavailable", tokenExitCode, "80 invalid flags"}
	nextExitCode = regexp.MustCompile(`, (\d+ )`)
	// asideInText matches the examples and hints beside an exit code, which the command's own error makes needless.
	asideInText = regexp.MustCompile(` \((?:such as|the output shows) [^)]*\)`)
)

// describe returns the description of a command and its exit codes, without what the manual says elsewhere.
func describe(command *kong.Node) string {
	detail, codes, _ := strings.Cut(command.Detail, "Exit code: ")
	text := command.Help + " " + detail

	switch guide := guides[command.Path()]; {
	case guide != "":
		text = command.Help + " See " + guide + "."
	case command.Leaf() && !isSubcommand(command) && detail != "": // such a text repeats the summary
		text = detail
	}

	// The parent has listed the codes that its subcommand repeats.
	if codes == "" || strings.HasSuffix(command.Parent.Detail, codes) {
		return text
	}
	codes = asideInText.ReplaceAllString(codes, "")
	if !strings.Contains(codes, tokenExitCode) {
		return strings.TrimSpace(text) + " Exit code: " + codes
	}

	list, remark, _ := strings.Cut(codes, ".")
	each := strings.Split(nextExitCode.ReplaceAllString(list, "\n$1"), "\n")
	own := slices.DeleteFunc(each, func(code string) bool { return slices.Contains(usualExitCodes, code) })
	return strings.TrimSpace(text) + " Further exit codes: " + strings.Join(own, ", ") + "." + remark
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

// isOnlyLabelled reports whether the help of a subcommand's argument or required flag is a mere label, such as "The
// node to remove". The usage in the table of subcommands says as much.
func isOnlyLabelled(node *kong.Node, value *kong.Value) bool {
	const maxLabelWords = 7
	return isSubcommand(node) && len(strings.Fields(value.Help)) <= maxLabelWords
}

func isSubcommand(node *kong.Node) bool {
	return node.Parent != nil && node.Parent.Parent != nil
}

func optionsOf(node *kong.Node) (options []option) {
	for _, argument := range node.Positional {
		if !isOnlyLabelled(node, argument) {
			options = append(options, option{name: argument.Summary(), help: argument.Help})
		}
	}
	for _, f := range node.Flags {
		o := option{name: strings.ReplaceAll(f.String(), `"`, ""), help: f.Help}
		if len(f.Envs) > 0 {
			o.variable = " (`" + f.Envs[0] + "`)"
		}
		if !f.Hidden && !(f.Required && isOnlyLabelled(node, f.Value)) {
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
		fmt.Fprintf(&page, "\n## `tandem %s`\n\n%s", command.Name, paragraphs(describe(command)))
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
		table += fmt.Sprintf("| `%s` | %s |\n", usage, markdown(describe(child)))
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
	flagInText      = regexp.MustCompile(`\B--[a-z][a-z-]*`)
	exitCodesInText = regexp.MustCompile(` (Exit code:|Further exit codes:)`)
	lineOfText      = regexp.MustCompile(`(.{1,120})(?: |$)`)
)

func markdown(help string) string {
	escaped := strings.NewReplacer("|", `\|`, "<", `\<`).Replace(strings.TrimSpace(help))
	return flagInText.ReplaceAllString(escaped, "`$0`")
}

// paragraphs returns a help text in wrapped lines, with its exit codes apart.
func paragraphs(help string) string {
	var wrapped []string
	for paragraph := range strings.SplitSeq(exitCodesInText.ReplaceAllString(markdown(help), "\n$1"), "\n") {
		wrapped = append(wrapped, lineOfText.ReplaceAllString(paragraph, "$1\n"))
	}
	return strings.Join(wrapped, "\n")
}
