package edit

import (
	"fmt"
	"strings"
	"testing"

	"tandem/shard"
)

func BenchmarkRemoveFromLongArray(b *testing.B) {
	var follows []string
	for n := 1000; n < 4000; n++ {
		follows = append(follows, fmt.Sprint(n))
	}
	stored := `{"follows":[` + strings.Join(follows, ",") + "]}"

	for b.Loop() {
		Apply(stored, []shard.Edit{{Op: shard.Remove, Path: `"follows"`, Value: "[1017]"}})
	}
}
