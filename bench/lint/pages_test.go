package lint

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// These patterns cover the Markdown that the manual uses, not its whole syntax.
var (
	fencedCode  = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	pageLink    = regexp.MustCompile(`(?m)(?:\]\(|^\[[^\]]+\]: +|\b(?:href|src|srcset)=")([^\s)"]+)`)
	pageHeading = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	htmlAnchor  = regexp.MustCompile(`<a id="([^"]+)"`)
	notInAnchor = regexp.MustCompile(`\]\([^)]*\)|[^\pL\pN _-]`)

	// pageMention matches a page's path from the repository's root, in any kind of file.
	pageMention = regexp.MustCompile(`\b(?:docs/[\w/-]+|ARCHITECTURE|CHANGELOG|CONTRIBUTING|SECURITY)\.md(?:#[\w-]+)?`)
)

// unchecked lists what git, the Makefile and compose create, and this file, whose examples are broken on purpose.
var unchecked = []string{".git", "_backups", "bin", "certs", "data", "results", "bench/lint/pages_test.go"}

// readTree returns the content of each file by its path. Directories are included as empty files.
func readTree(t *testing.T, dir fs.FS) map[string]string {
	t.Helper()
	tree := map[string]string{}
	err := fs.WalkDir(dir, ".", func(name string, d fs.DirEntry, err error) error {
		skip := slices.Contains(unchecked, name)
		if err != nil || skip && !d.IsDir() {
			return err
		}
		if skip {
			return fs.SkipDir
		}

		var content []byte
		isRecording := strings.Contains(name, "testdata/") && path.Ext(name) != ".md"
		if d.Type().IsRegular() && !isRecording {
			content, err = fs.ReadFile(dir, name)
		}
		tree[name] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

// linksOf returns the targets of a page's relative links, as paths from the root with any anchor.
func linksOf(name, text string) (targets []string) {
	prose := quoted.ReplaceAllString(fencedCode.ReplaceAllString(text, ""), "")
	for _, m := range pageLink.FindAllStringSubmatch(prose, -1) {
		switch {
		case strings.HasPrefix(m[1], "#"):
			targets = append(targets, name+m[1])
		case !strings.Contains(m[1], ":"):
			targets = append(targets, path.Join(path.Dir(name), m[1]))
		}
	}
	return targets
}

// anchorsOf returns a page's explicit anchors, and those that GitHub derives from its headings.
func anchorsOf(text string) map[string]bool {
	prose := fencedCode.ReplaceAllString(text, "")
	anchors := map[string]bool{}
	for _, m := range pageHeading.FindAllStringSubmatch(prose, -1) {
		base := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		anchor := base
		for n := 1; anchors[anchor]; n++ {
			anchor = fmt.Sprint(base, "-", n)
		}
		anchors[anchor] = true
	}
	for _, m := range htmlAnchor.FindAllStringSubmatch(prose, -1) {
		anchors[m[1]] = true
	}
	return anchors
}

// brokenLinks reports the links in pages, and the mentions of pages in all files, that lead nowhere.
func brokenLinks(tree map[string]string) (problems []string) {
	anchors, targets := map[string]map[string]bool{}, map[string][]string{}
	for name, text := range tree {
		if strings.Contains(text, ".md") { // much faster than the pattern
			targets[name] = pageMention.FindAllString(text, -1)
		}
		if path.Ext(name) == ".md" {
			anchors[name] = anchorsOf(text)
			targets[name] = append(targets[name], linksOf(name, text)...)
		}
	}

	for name := range targets {
		for _, target := range targets[name] {
			file, anchor, hasAnchor := strings.Cut(target, "#")
			if _, exists := tree[file]; !exists || hasAnchor && !anchors[file][anchor] {
				problems = append(problems, name+": "+target+" does not exist")
			}
		}
	}
	return problems
}

// unlistedPages reports the pages of the manual that its index does not link to.
func unlistedPages(tree map[string]string) (problems []string) {
	const index = "docs/README.md"
	listed := map[string]bool{index: true}
	for _, target := range linksOf(index, tree[index]) {
		file, _, _ := strings.Cut(target, "#")
		listed[file] = true
	}

	for name := range tree {
		if strings.HasPrefix(name, "docs/") && path.Ext(name) == ".md" && !listed[name] {
			problems = append(problems, index+": no link to "+name)
		}
	}
	return problems
}

// releaseRow matches a row in the upgrade guide's table if it is released, and captures its version and its shortest
// commit hash.
var releaseRow = regexp.MustCompile(`(?m)^\| (v[\d.]+) \|[^|]*\| ([0-9a-f]{7})`)

// strayReleases reports pages that name a past release. Only the upgrade guide and the changelog may do that, and the
// changelog names commits only in its headings. Code may name the release that it is compatible with.
func strayReleases(tree map[string]string) (problems []string) {
	var versions, releases []string
	for _, m := range releaseRow.FindAllStringSubmatch(tree["docs/upgrade.md"], -1) {
		versions, releases = append(versions, m[1]), append(releases, m[2])
	}
	if len(releases) == 0 {
		return []string{"docs/upgrade.md: no releases found"}
	}

	for name, text := range tree {
		if path.Ext(name) != ".md" || name == "docs/upgrade.md" || strings.Contains(name, "testdata/") {
			continue
		}
		stray := slices.Concat(releases, versions)
		if name == "CHANGELOG.md" {
			text, stray = pageHeading.ReplaceAllString(text, ""), releases
		}
		for _, release := range stray {
			if strings.Contains(text, release) {
				problems = append(problems, name+": release "+release+" belongs in docs/upgrade.md")
			}
		}
	}
	return problems
}

var (
	numberedRule    = regexp.MustCompile(`^docs/internals/rules\.md#[ir]\d`)
	maintainersPage = regexp.MustCompile(`^docs/internals/|^(ARCHITECTURE|CONTRIBUTING)\.md$|testdata/`)
)

// linksToRules reports users' pages that link to a numbered rule, because such a page must explain itself.
func linksToRules(tree map[string]string) (problems []string) {
	for name, text := range tree {
		if path.Ext(name) != ".md" || maintainersPage.MatchString(name) {
			continue
		}
		for _, target := range linksOf(name, text) {
			if numberedRule.MatchString(target) {
				problems = append(problems, name+": state the fact instead of linking to "+target)
			}
		}
	}
	return problems
}

func pageProblems(tree map[string]string) []string {
	problems := slices.Concat(brokenLinks(tree), unlistedPages(tree), strayReleases(tree), linksToRules(tree))
	slices.Sort(problems)
	return slices.Compact(problems)
}

func TestPages(t *testing.T) {
	for _, problem := range pageProblems(readTree(t, os.DirFS(root))) {
		t.Error(problem)
	}
}

func TestVersionFollowsChangelog(t *testing.T) {
	tree := readTree(t, os.DirFS(root))
	_, releases, _ := strings.Cut(tree["CHANGELOG.md"], "\n## ")
	newest, _, _ := strings.Cut(releases, " ")
	if want := fmt.Sprintf("const version = %q", newest); !strings.Contains(tree["internal/proc/program.go"], want) {
		t.Errorf("internal/proc/program.go: want %s, as in the first release heading of CHANGELOG.md", want)
	}
}

// The map of the code names a declaration in each file of the core, whose link would stay valid if that moved. It also
// has a place for every package.
func TestMapOfTheCode(t *testing.T) {
	tree := readTree(t, os.DirFS(root))
	page, _, _ := strings.Cut(tree["ARCHITECTURE.md"], "\n## Advantages")
	steps := regexp.MustCompile("\\[`(\\w+)`\\]\\((.+?)\\)").FindAllStringSubmatch(page, -1)
	if len(steps) < 5 {
		t.Fatalf("got the steps %q, want at least five", steps)
	}
	for _, step := range steps {
		if name, file := step[1], step[2]; !regexp.MustCompile(`\n(func|type) ` + name + `\b`).MatchString(tree[file]) {
			t.Errorf("ARCHITECTURE.md: %s does not declare %s", file, name)
		}
	}

	for file := range tree {
		listed := path.Ext(file) != ".go" || strings.Contains(page, "`"+path.Dir(file)+"`")
		for dir := path.Dir(file); dir != "." && !listed; dir = path.Dir(dir) {
			listed = strings.Contains(page, "`"+dir+"/…`")
		}
		if !listed {
			t.Errorf("ARCHITECTURE.md does not list the package of %s", file)
		}
	}
}

func TestPagesFindsProblems(t *testing.T) {
	dir := fstest.MapFS{}
	for name, text := range map[string]string{
		"README.md":    "[`a`](docs/upgrade.md#a-nodes-data-1) [b](deploy/) [c](https://example.org) `f[i](x)` ![d](d.png)",
		"CHANGELOG.md": "## abcdef12\n\nUnlike 1234567, and v0.1.0.",
		"docs/upgrade.md": "# A node's `data`\n## A node's data\n<a id=\"r1\"></a> [a](#r1) [b](#comment) abcdef12\n" +
			"```sh\n# comment\n[c](code)\n```\n| v0.2.0-dev | |\n| v0.1.0 | | abcdef12 |\n| v0.0.1 | | 1234567 |\n",
		"docs/lost.md":       "# abcdef1\n[a](../README.md) [b](CHANGELOG.md) v0.1.0 v0.2.0-dev",
		"docs/README.md":     "[a](upgrade.md#r1) [b](internals/rules.md#retries) [c](internals/rules.md#r1)",
		"deploy/alerts.yaml": "# See docs/upgrade.md#r1, docs/upgrade.md#r2 and docs/gone.md. For abcdef12.",
		"bin/old.md":         "[a](gone)",

		"docs/internals/rules.md":  "# Retries\n## R1\n[a](#r1)",
		"bench/testdata/README.md": "abcdef12",
	} {
		dir[name] = &fstest.MapFile{Data: []byte(text)}
	}

	want := []string{
		"CHANGELOG.md: release 1234567 belongs in docs/upgrade.md",
		"README.md: d.png does not exist",
		"deploy/alerts.yaml: docs/gone.md does not exist",
		"deploy/alerts.yaml: docs/upgrade.md#r2 does not exist",
		"docs/README.md: no link to docs/lost.md",
		"docs/README.md: state the fact instead of linking to docs/internals/rules.md#r1",
		"docs/lost.md: docs/CHANGELOG.md does not exist",
		"docs/lost.md: release abcdef1 belongs in docs/upgrade.md",
		"docs/lost.md: release v0.1.0 belongs in docs/upgrade.md",
		"docs/upgrade.md: docs/upgrade.md#comment does not exist",
	}
	if got := pageProblems(readTree(t, dir)); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
