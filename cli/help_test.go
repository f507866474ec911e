package cli

import (
	"slices"
	"strings"
	"testing"
)

func TestEachCommandIsInOneGroupOfTheHelp(t *testing.T) {
	t.Parallel()
	var grouped, want []string
	for _, group := range commandGroups {
		grouped = append(grouped, strings.Fields(group.names)...)
	}
	for _, command := range grammar().Children {
		if !command.Hidden {
			want = append(want, command.Name)
		}
	}

	slices.Sort(grouped)
	slices.Sort(want)
	if !slices.Equal(grouped, want) {
		t.Errorf("commandGroups has %v, want %v", grouped, want)
	}
}
