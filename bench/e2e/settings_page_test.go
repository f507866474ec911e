package e2e

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var updateSettings = flag.Bool("update", false, "regenerate the flag tables in docs/reference/settings.md")

// generatedMark separates the written part of docs/reference/settings.md from the generated part.
const generatedMark = "<!-- Generated from --help. Do not edit; run: go test ./bench/e2e -run TestSettingsPage -update -->\n"

// servers are the commands that have a flag table on the page. The other commands rely on --help.
var servers = []string{"gateway", "node", "gateway aggregator"}

var (
	subcommandLine = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*(?: [a-z][a-z-]*)*)`)
	flagStart      = regexp.MustCompile(`^(?:  (-[a-zA-Z]), |      )--(\[no-\])?([a-z-]+)(?:=.*?)?(?:  +(.*))?$`)
	envInText      = regexp.MustCompile(` ?\(\$[A-Z_]+(?:,\s*\$[A-Z_]+)*\)`)
	codeInText     = regexp.MustCompile(`(^|[ (])(--[a-z][a-z-]*)`)

	// clientFlagRow matches the name and variable of a flag for reaching a gateway, which cli.md describes.
	clientFlagRow = regexp.MustCompile("^\\| (`--(?:gateway|token|token-file|ca)`) \\| (`\\w+`)")
)

// listedCommands returns a program in the directory bin, followed by all the subcommands that its --help lists.
func listedCommands(t *testing.T, bin, program string) []string {
	names := []string{program}
	for i := 0; i < len(names); i++ {
		help, err := commandOf(bin, names[i], "--help").Output()
		if err != nil {
			t.Fatalf("%s --help: %v", names[i], err)
		}

		_, list, _ := strings.Cut(string(help), "\nCommands")
		for _, m := range subcommandLine.FindAllStringSubmatch(list, -1) {
			if name := program + " " + m[1]; !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

func TestEveryCommandListsItsFlags(t *testing.T) {
	t.Parallel()
	succeed(t, buildAll())

	for _, program := range []string{"gateway", "node", "bench"} {
		names := listedCommands(t, binaries, program)
		if len(names) == 1 {
			t.Fatalf("%s --help lists no commands", program)
		}
		for _, name := range names {
			flagRows(t, helpOf(t, name)) // fails the test if it finds none
		}
	}
}

// flagRows returns a table row for each flag in a help text, except --help and --version.
func flagRows(t *testing.T, help string) []string {
	var names []string
	labels := map[string]string{}
	texts := map[string]string{}
	current := ""
	for line := range strings.Lines(help) {
		m := flagStart.FindStringSubmatch(strings.TrimRight(line, " \n"))
		switch {
		case m != nil:
			current = "--" + m[3]
			names = append(names, current)
			labels[current] = "`--" + m[2] + m[3] + "`"
			if m[1] != "" {
				labels[current] += ", `" + m[1] + "`"
			}
			texts[current] = m[4]
		case strings.HasPrefix(line, "        "):
			texts[current] += " " + line
		default:
			current = ""
		}
	}

	settings := helpSettings(help)
	if len(names) == 0 || len(names) != len(settings) {
		t.Fatalf("found the flags %v, want those of %v in:\n%s", names, settings, help)
	}

	var rows []string
	for _, name := range names {
		if name == "--help" || name == "--version" {
			continue
		}

		text := envInText.ReplaceAllString(strings.Join(strings.Fields(texts[name]), " "), "")
		text = strings.NewReplacer("|", `\|`, "<", `\<`, "*", `\*`).Replace(text)
		text = codeInText.ReplaceAllString(text, "$1`$2`")
		setting := settings[name]
		rows = append(rows, fmt.Sprintf("| %s | %s | %s | %s |\n", labels[name], cell(setting.env), cell(setting.def), text))
	}
	return rows
}

// cell formats a value as code. An empty value and a switch that is off leave the cell blank.
func cell(value string) string {
	if value == "" || value == "off" {
		return ""
	}
	return "`" + value + "`"
}

// renderFlags returns a table for each server, followed by one of the flags that gateways and nodes share.
func renderFlags(rows map[string][]string) string {
	const header = "\n| Flag | Variable | Default | Description |\n| --- | --- | --- | --- |\n"

	without := func(all, some []string) []string {
		return slices.DeleteFunc(slices.Clone(all), func(row string) bool { return slices.Contains(some, row) })
	}
	shared := without(rows["gateway"], without(rows["gateway"], rows["node"]))

	var page strings.Builder
	for _, name := range servers {
		fmt.Fprintf(&page, "\n## `%s`\n\nIt also has the [shared flags](#shared-flags)", name)
		separator := ", except "
		for _, row := range without(shared, rows[name]) {
			page.WriteString(separator + strings.Fields(row)[1])
			separator = ", "
		}
		page.WriteString(".\n")

		var own, ofClient []string
		for _, row := range without(rows[name], shared) {
			if m := clientFlagRow.FindStringSubmatch(row); m != nil {
				ofClient = append(ofClient, m[1]+" ("+m[2]+")")
			} else {
				own = append(own, row)
			}
		}
		if ofClient != nil {
			page.WriteString("\nIt shares these flags with [`tandem`](cli.md#shared-flags):\n")
			page.WriteString(strings.Join(ofClient, ", ") + ".\n")
		}
		page.WriteString(header + strings.Join(own, ""))
	}

	page.WriteString("\n## Shared flags\n" + header + strings.Join(shared, ""))
	return page.String()
}

// The flag tables in docs/reference/settings.md match what the programs print for --help.
func TestSettingsPage(t *testing.T) {
	t.Parallel()
	if err := buildAll(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join("..", "..", "docs", "reference", "settings.md")
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	written, got, found := strings.Cut(string(page), generatedMark)
	if !found {
		t.Fatalf("%s does not have the line %s", path, generatedMark)
	}

	rows := map[string][]string{}
	for _, name := range servers {
		rows[name] = flagRows(t, helpOf(t, name))
	}
	want := renderFlags(rows)
	if *updateSettings {
		if err := os.WriteFile(path, []byte(written+generatedMark+want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if got != want {
		t.Errorf("%s does not match --help; run this test with -update and review the diff", path)
	}
}
