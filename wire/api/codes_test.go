package api

import (
	"maps"
	"os"
	"regexp"
	"strconv"
	"testing"
)

func TestTheManualListsEveryCode(t *testing.T) {
	page, err := os.ReadFile("../../docs/rest.md")
	if err != nil {
		t.Fatal(err)
	}

	listed := map[string]int{}
	for _, row := range regexp.MustCompile("(?m)^\\| (\\d{3}) \\| `(\\w+)` \\|").FindAllStringSubmatch(string(page), -1) {
		listed[row[2]], _ = strconv.Atoi(row[1])
	}
	if !maps.Equal(listed, CodeStatuses) {
		t.Errorf("docs/rest.md lists\n%v\nwant\n%v", listed, CodeStatuses)
	}
}
