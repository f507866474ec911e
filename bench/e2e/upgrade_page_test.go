package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"tandem/cli/backup/manifest"
	"tandem/internal/proc"
	"tandem/node/store"
	"tandem/wire"
)

// The first row of the table of releases describes this build, and so does the procedure below it.
func TestUpgradePage(t *testing.T) {
	t.Parallel()
	const name = "docs/upgrade.md"
	text, err := os.ReadFile("../../" + name)
	succeed(t, err)

	protocols, activation := fmt.Sprint(wire.Most), fmt.Sprintf("The first new node activates protocol %d", wire.Most)
	if wire.Least < wire.Most {
		protocols = fmt.Sprint(wire.Least, " and ", wire.Most)
		activation = fmt.Sprintf("protocol %d becomes *active*", wire.Most)
	}

	newest := firstTableRow(t, string(text))
	for column, want := range map[string]string{
		"Release":        proc.BuildLabels("")["version"],
		"Protocols":      protocols,
		"Data formats":   fmt.Sprint(store.OldestFormat, " to ", store.NewestFormat),
		"Backup formats": fmt.Sprint("1 to ", manifest.Format),
	} {
		if got := newest[column]; got != want {
			t.Errorf("%s: the first row has %q under %q, but the code has %q", name, got, column, want)
		}
	}

	prose := strings.Join(strings.Fields(string(text)), " ")
	for _, want := range []string{
		activation,
		fmt.Sprintf("the directories get format %d.", store.NewestFormat),
	} {
		if !strings.Contains(prose, want) {
			t.Errorf("%s does not say %q", name, want)
		}
	}
}

// firstTableRow returns the cells of the first row of a page's first table, by the titles of their columns.
func firstTableRow(t *testing.T, page string) map[string]string {
	t.Helper()
	var lines [][]string
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "|") {
			lines = append(lines, strings.Split(line, "|"))
		}
	}
	if len(lines) < 3 || len(lines[2]) != len(lines[0]) {
		t.Fatalf("got the table %q, want titles, a separator and a row with a cell for each title", lines)
	}

	titles, cells := lines[0], lines[2]
	row := map[string]string{}
	for i, title := range titles {
		row[strings.TrimSpace(title)] = strings.TrimSpace(cells[i])
	}
	return row
}
