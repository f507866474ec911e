package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// userDocs are the pages that programs may rely on. Of the internals, that is only the page with the wire client.
var userDocs = []string{"README.md", "SECURITY.md", "docs/*.md", "docs/reference/*.md", "docs/internals/wire.md",
	"examples/README.md", "gateway/rest/page/openapi.yaml"}

var (
	// codeInPage matches code blocks and spans, the keys of the OpenAPI description, and the labels in the table of
	// metrics. Prose is left out, because it has most names by accident.
	codeInPage = regexp.MustCompile("(?ms)```.*?```|`[^`]+`|^    [$<>] [^\n]*|^ +[\\w-]+:|^\\| `tandem_[^|]*\\|[^|]*")
	codeWord   = regexp.MustCompile(`[\w-]+`)
)

// userPage is the code that a page shows, and its words.
type userPage struct {
	code  string
	words []string
}

func parseUserPage(text string) userPage {
	code := strings.Join(codeInPage.FindAllString(text, -1), "\n")
	return userPage{code, codeWord.FindAllString(code, -1)}
}

func readUserDocs(t *testing.T, source string) (pages []userPage) {
	for _, pattern := range userDocs {
		paths, err := filepath.Glob(filepath.Join(source, pattern))
		if err != nil || len(paths) == 0 {
			t.Fatalf("%s has no %s (error: %v)", source, pattern, err)
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			succeed(t, err)
			pages = append(pages, parseUserPage(string(text)))
		}
	}
	return pages
}

// isShown reports whether one page has a phrase, which may be empty, and all the words of a text.
func isShown(pages []userPage, phrase, text string) bool {
	words := codeWord.FindAllString(text, -1)
	return slices.ContainsFunc(pages, func(p userPage) bool {
		lacks := func(word string) bool { return !slices.Contains(p.words, word) }
		return strings.Contains(p.code, phrase) && !slices.ContainsFunc(words, lacks)
	})
}

// isDocumented reports whether the user docs show what a line of a survey names.
func isDocumented(pages []userPage, line string) bool {
	kind, subject, _ := strings.Cut(line, " ")
	words := strings.Fields(subject)

	switch kind {
	case "route": // is from the OpenAPI description
		return true
	case "rest": // the exchanges follow the docs, but their responses may have more than those show
		if len(words) == 3 {
			return true
		}
		return isShown(pages, "", words[4])
	case "command", "flag":
		command, _, _ := strings.Cut(subject, " -")
		isInReference := words[0] == "tandem" // whose page is generated from --help
		return isInReference || isShown(pages, command, strings.TrimPrefix(subject, command))
	case "go":
		pkg, name, _ := strings.Cut(words[0], ".")
		declared, member, _ := strings.Cut(name, ".")
		isForApplications := pkg != "httpapi" // for which go doc is the reference
		return isForApplications || isShown(pages, pkg+"."+declared, declared+" "+member)
	case "metric":
		name, label := strings.TrimSuffix(words[1], "_count"), strings.Join(words[3:], " ")
		return isShown(pages, "", name+" "+label)
	case "text":
		return isShown(pages, "`"+subject, subject)
	default:
		return isShown(pages, "", words[len(words)-1])
	}
}

func TestOnlyDocumentedInterfacesAreRecorded(t *testing.T) {
	t.Parallel()
	pages := []userPage{
		parseUserPage("A bench soak has --rate.\n```sh\nbin/bench run --rate 5\n```\n`httpapi.Flags{Token: t}`, `WATCH id`"),
		parseUserPage("| `tandem_tries` (histogram) | reason | Attempts, by node, `late` or not |\n`--seed`, `NODES`"),
		parseUserPage("    ETag: {}\n    nodes:\n      up: {description: \"Has leads.\"}"),
	}

	for line, want := range map[string]bool{
		"command bench run":                                   true,
		"command bench soak":                                  false,
		"flag bench run --rate":                               true,
		"flag bench run --rate $TANDEM_BENCH_RATE":            false,
		"flag bench run --seed":                               false,
		"flag tandem user get --meta":                         true,
		"go client.Connect func()":                            true,
		"go httpapi.Flags.Token string":                       true,
		"go httpapi.Flags.CA string":                          false,
		"go httpapi.Flag type":                                false,
		"metric gateway tandem_tries histogram":               true,
		"metric gateway tandem_tries_count label reason=late": true,
		"metric gateway tandem_tries_count label node":        false,
		"rest GET /status 200":                                true,
		"rest GET /status 200 header ETag":                    true,
		"rest GET /status 200 header Vary":                    false,
		"rest GET /status 200 field .nodes[].up: boolean":     true,
		"rest GET /status 200 field .nodes[].leads: number":   false,
		"tag up":            true,
		"name TANDEM_BENCH": false,
		"text WATCH":        true,
		"text DIGEST":       false,
	} {
		if got := isDocumented(pages, line); got != want {
			t.Errorf("%s: got %t, want %t", line, got, want)
		}
	}
}
