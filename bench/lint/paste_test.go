package lint

import (
	"fmt"
	"go/scanner"
	"go/token"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// People paste the manual's commands into bash or, on macOS, into an interactive zsh without settings. These patterns
// cover the shell that the manual uses, not its whole syntax.
var (
	shellBlock = regexp.MustCompile("(?ms)^ *```(?:sh|bash|zsh|shell)\\b[^\n]*\n(.*?)^ *```")

	// suggestion matches a command that a help text or a message shows, indented on a line of its own.
	suggestion = regexp.MustCompile(`(?m)^  (?:bin/\w+|tandem|gateway|bench|curl|docker|export|make|mkdir|printf|sudo|` +
		`tshark) (?:.*\\\n)*.*`)

	// quoting matches a here-document, whose text is in the group, a string or an escaped character.
	quoting = regexp.MustCompile(`(?ms)<<(?:END|EOF)\b[^\n]*\n(.*?)^(?:END|EOF)$|'[^']*'|"(?:\\.|[^"\\])*"|\\.`)

	// notPattern matches expansions and formatting verbs, and the patterns that are meant to match files.
	notPattern = regexp.MustCompile(`\$\{[^}]*\}|\$\(\(.*\)\)|\$[?*#]|%\[\d\]|tandem_\*\.deb|\bdb-[*?]|\*\.\*`)

	// severalWords matches the assignment of a text with a space, and captures the variable.
	severalWords = regexp.MustCompile(`(?m)(?:^|\s)(\w+)=(?:'[^' ]* [^']*'|"[^" ]* [^"]*")`)
)

// zshDifferences are what zsh reads otherwise than bash.
var zshDifferences = []struct {
	pattern      *regexp.Regexp
	doubleQuoted bool // it also applies in double quotes and here-documents
	advice       string
}{
	{regexp.MustCompile(`(?:^|[\s;&|])#.*`), false, "zsh has no comments; say it in the text"},
	{regexp.MustCompile(`\S*(?:[*?]|\[\S)\S*`), false, "zsh fails if a pattern matches no file; quote it"},
	{regexp.MustCompile(`\s=\S+`), false, "zsh takes it for the path of a program; quote it"},
	{regexp.MustCompile(`(?:^|[\s;(]|\bfor )(?:path|status|argv|options|commands|prompt)(?:=| in\b)`), false,
		"the variable is special in zsh; rename it"},
	{regexp.MustCompile(`\$\w+(?::[A-Za-z&]|\[)`), true, "zsh reads a modifier or a subscript; put the name in braces"},
	{regexp.MustCompile(`(?:^|[^$])![^\s=(]\S*`), true, "it expands the history; use single quotes"},
}

// pasteProblems reports the parts of some commands that do not work alike in both shells.
func pasteProblems(commands string) (problems []string) {
	// Blank out the quoted text: in expanded only what is taken literally, and in unquoted all of it.
	expanded, unquoted := []byte(commands), []byte(commands)
	for _, m := range quoting.FindAllStringSubmatchIndex(commands, -1) {
		start, end := m[0], m[1]
		if isHereDocument := m[2] >= 0; isHereDocument {
			start, end = m[2], m[3]
		}
		blank := strings.Repeat("_", end-start)
		copy(unquoted[start:], blank)
		if first := commands[m[0]]; first == '\'' || first == '\\' {
			copy(expanded[start:], blank)
		}
	}
	bare := notPattern.ReplaceAllString(string(unquoted), "_")

	for _, d := range zshDifferences {
		text := bare
		if d.doubleQuoted {
			text = string(expanded)
		}
		for _, found := range d.pattern.FindAllString(text, -1) {
			problems = append(problems, fmt.Sprintf("%q: %s", strings.TrimSpace(found), d.advice))
		}
	}
	for _, m := range severalWords.FindAllStringSubmatch(commands, -1) {
		if regexp.MustCompile(`\$\{?` + m[1] + `\b`).Match(unquoted) {
			problems = append(problems, fmt.Sprintf("%q: zsh does not split it into words; use a function", "$"+m[1]))
		}
	}
	return problems
}

// commandsIn returns the shell blocks of a page, or the commands in the strings of a program.
func commandsIn(name, text string) (commands []string) {
	if path.Ext(name) == ".md" {
		for _, m := range shellBlock.FindAllStringSubmatch(text, -1) {
			commands = append(commands, m[1])
		}
	}
	if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
		return commands
	}

	var source scanner.Scanner
	source.Init(token.NewFileSet().AddFile(name, -1, len(text)), []byte(text), nil, 0)
	for _, kind, literal := source.Scan(); kind != token.EOF; _, kind, literal = source.Scan() {
		if value, err := strconv.Unquote(literal); err == nil {
			commands = append(commands, suggestion.FindAllString(value, -1)...)
		}
	}
	return commands
}

func TestCommandsCanBePasted(t *testing.T) {
	checked := map[string]int{}
	for name, text := range readTree(t, os.DirFS(root)) {
		for _, commands := range commandsIn(name, text) {
			checked[path.Ext(name)]++
			for _, problem := range pasteProblems(commands) {
				t.Errorf("%s: %s", name, problem)
			}
		}
	}
	if checked[".md"] == 0 || checked[".go"] == 0 {
		t.Errorf("checked %v, want commands both in pages and in programs", checked)
	}
}

func TestPasteFindsProblems(t *testing.T) {
	for commands, want := range map[string]string{
		"# first\nmake":                   "comments",
		"make run   # it's quick":         "comments",
		"curl $api?limit=1":               "pattern",
		"curl http://[::1]:8080":          "pattern",
		"tandem user list --filter a:*":   "pattern",
		"[ a == b ]":                      "path of a program",
		"for path in a; do ls; done":      "special",
		"a=1; status=$(curl x)":           "special",
		`scp a "$m:home"`:                 "modifier",
		"cat <<END\n$m:h\nEND":            "modifier",
		`echo "hello!"`:                   "history",
		"flags='-s -i'\ncurl $flags":      "split",
		"cat <<END >a?\nit's\nEND":        "pattern",
		"cat <<END\n# [a] *\nEND":         "",
		"h='A: b'; curl -H \"$h\" 'a?b'":  "",
		`echo '# $m:h!' "a # * 'b" \? a#`: "",
		`[ "$a" != ${b#*/} ] && echo $! $? $((2 * 3)) ${m}:h $m:80 --status=1 ./tandem_*.deb`: "",
	} {
		got := pasteProblems(commands)
		isRight := got == nil
		if want != "" {
			isRight = len(got) == 1 && strings.Contains(got[0], want)
		}
		if !isRight {
			t.Errorf("%s: got %q, want %q", commands, got, want)
		}
	}

	const program = "package p\nvar a, b = `Try:\n  tandem a \\\n    b\nNot:\ntandem c`, \"  curl %s\\n\" //  curl d"
	want := []string{"  tandem a \\\n    b", "  curl %s"}
	if got := commandsIn("p.go", program); !slices.Equal(got, want) {
		t.Errorf("got the commands %q, want %q", got, want)
	}
}
