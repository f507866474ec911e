package userfile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"

	"tandem/cli/userfile/merge"
	"tandem/wire/api"
)

// checkLinear fails if a job of ten times the size takes far more than ten times the allocations.
func checkLinear(t *testing.T, name string, job func(size int) func()) {
	t.Helper()
	small, large := testing.AllocsPerRun(1, job(30)), testing.AllocsPerRun(1, job(300))
	if large > 15*small {
		t.Errorf("%s: %.0f allocations for 30, but %.0f for 300", name, small, large)
	}
}

// numbered returns n texts in a format, with commas between them.
func numbered(format string, n int) string {
	var texts []string
	for i := range n {
		texts = append(texts, fmt.Sprintf(format, i))
	}
	return strings.Join(texts, ",")
}

func TestReadingGrowsWithTheFile(t *testing.T) {
	reading := func(file string) func() {
		return func() {
			if got := readText(t, file, Options{Attributes: true}); len(got.users) == 0 {
				t.Fatal(got.said)
			}
		}
	}

	checkLinear(t, "nested columns", func(n int) func() {
		header := "id,name,email,group," + numbered("attributes.a.b.key%d", n)
		return reading(header + strings.Repeat("\na,n,e,1,"+numbered("v%d", n), 10))
	})
	checkLinear(t, "sheets", func(n int) func() {
		book := excelize.NewFile()
		_ = book.SetSheetRow("Sheet1", "A1", &[]any{"id", "name", "email", "group"})
		_ = book.SetSheetRow("Sheet1", "A2", &[]any{"a", "n", "e", 1})
		for i := range n {
			_, _ = book.NewSheet(fmt.Sprint("empty", i))
		}
		file, _ := book.WriteToBuffer()
		return reading(file.String())
	})
}

func TestMergingGrowsWithTheAttributes(t *testing.T) {
	withKeys := func(format string, n int) api.User {
		return api.User{Attributes: fmt.Appendf(nil, format, numbered(`"key%d":"v"`, n))}
	}

	checkLinear(t, "nested columns", func(n int) func() {
		var paths [][]string
		for i := range n {
			paths = append(paths, []string{"a", "b", fmt.Sprint("key", i)})
		}
		user := withKeys(`{"a":{"b":{%s}}}`, n)
		return func() { _, _ = merge.Apply(merge.Change{Untyped: paths, Nested: paths}, user, user) }
	})
	checkLinear(t, "cleared columns", func(n int) func() {
		change, user := merge.Change{Mirrors: true, Cleared: strings.Split(numbered("key%d", n), ",")}, withKeys("{%s}", n)
		return func() { _, _ = merge.Apply(change, user, user) }
	})
	checkLinear(t, "a former id", func(n int) func() {
		user := withKeys("{%s}", n)
		return func() { merge.IsFormerSelf(user, user) }
	})
}

func TestLevelsBeyondTheLimitCostNothing(t *testing.T) {
	allocations := func(levels int) float64 {
		file := "name,email,group,attributes" + strings.Repeat(".a", levels) + "\nn,e,1,x\n"
		return testing.AllocsPerRun(1, func() {
			if got := readText(t, file, Options{Attributes: true}); !strings.Contains(got.said, "rejected 2: attributes.a.a") {
				t.Errorf("%d levels: %.200s", levels, got.said)
			}
		})
	}

	if few, many := allocations(20), allocations(5000); many > few+1000 {
		t.Errorf("%.0f allocations for 20 levels, but %.0f for 5000", few, many)
	}
}
