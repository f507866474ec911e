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

var updateSettings = flag.Bool("update", false, "regenerate the flag tables in docs/settings.md")

// generatedMark separates the written part of docs/settings.md from the generated part.
const generatedMark = "<!-- Generated from --help. Do not edit; run: go test ./bench/e2e -run TestSettingsPage -update -->\n"

// minSharedFlags is the number of flags that commands must have in common to get a shared table.
const minSharedFlags = 3

var (
	subcommandLine = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*(?: [a-z][a-z-]*)*)`)
	flagStart      = regexp.MustCompile(`^(?:  (-[a-zA-Z]), |      )--(\[no-\])?([a-z-]+)(?:=.*?)?(?:  +(.*))?$`)
	envInText      = regexp.MustCompile(` ?\(\$[A-Z_]+(?:,\s*\$[A-Z_]+)*\)`)
	codeInText     = regexp.MustCompile(`(^|[ (])(--[a-z][a-z-]*)`)
)

// commandDoc is a command's usage line and the table rows of its flags.
type commandDoc struct {
	name  string
	usage string
	rows  []string
}

// readCommands returns the commands of all programs that have flags.
func readCommands(t *testing.T) []commandDoc {
	var commands []commandDoc
	for _, program := range []string{"gateway", "node", "bench"} {
		names := []string{program}
		for i := 0; i < len(names); i++ {
			help := helpOf(t, names[i])
			_, list, _ := strings.Cut(help, "\nCommands:\n")
			for _, m := range subcommandLine.FindAllStringSubmatch(list, -1) {
				if name := program + " " + m[1]; !slices.Contains(names, name) {
					names = append(names, name)
				}
			}

			usage, _, _ := strings.Cut(strings.TrimPrefix(help, "Usage: "), "\n")
			if rows := flagRows(t, help); len(rows) > 0 {
				commands = append(commands, commandDoc{names[i], usage, rows})
			}
		}
		if len(names) == 1 {
			t.Fatalf("%s --help lists no commands", program)
		}
	}
	return commands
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

// renderFlags returns a section for each command, followed by one for each group of flags that commands share.
func renderFlags(commands []commandDoc) string {
	const header = "\n| Flag | Variable | Default | Description |\n| --- | --- | --- | --- |\n"

	var rows []string
	owners := map[string][]string{} // the commands that have a row
	for _, c := range commands {
		for _, row := range c.rows {
			if owners[row] == nil {
				rows = append(rows, row)
			}
			owners[row] = append(owners[row], c.name)
		}
	}

	groups := map[string][]string{} // rows, by the title that lists their commands
	titles := map[string]string{}   // by row
	for _, row := range rows {
		titles[row] = "`" + strings.Join(owners[row], "`, `") + "`"
		groups[titles[row]] = append(groups[titles[row]], row)
	}

	var page strings.Builder
	var shared []string
	for _, c := range commands {
		var own, links []string
		for _, row := range c.rows {
			title := titles[row]
			if len(owners[row]) == 1 || len(groups[title]) < minSharedFlags {
				own = append(own, row)
				continue
			}

			if !slices.Contains(shared, title) {
				shared = append(shared, title)
			}
			link := fmt.Sprintf("[group %d](#group-%[1]d)", slices.Index(shared, title)+1)
			if !slices.Contains(links, link) {
				links = append(links, link)
			}
		}

		fmt.Fprintf(&page, "\n## `%s`\n\n    %s\n", c.name, c.usage)
		if len(links) > 0 {
			fmt.Fprintf(&page, "\nShared flags: %s.\n", strings.Join(links, ", "))
		}
		if len(own) > 0 {
			page.WriteString(header + strings.Join(own, ""))
		}
	}

	page.WriteString("\n## Shared flags\n")
	for i, title := range shared {
		fmt.Fprintf(&page, "\n### Group %d\n\nFor %s.\n%s%s", i+1, title, header, strings.Join(groups[title], ""))
	}
	return page.String()
}

// The flag tables in docs/settings.md match what the programs print for --help.
func TestSettingsPage(t *testing.T) {
	if err := buildAll(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join("..", "..", "docs", "settings.md")
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	written, got, found := strings.Cut(string(page), generatedMark)
	if !found {
		t.Fatalf("%s does not have the line %s", path, generatedMark)
	}

	want := renderFlags(readCommands(t))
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
