// Package frametest loads the reference frames in wire/testdata/golden, for the tests of the tools that display frames.
package frametest

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"tandem/wire"
)

// notData matches the parts of a hex dump that are not data: offsets, the text column and white space.
var notData = regexp.MustCompile(`(?m)^[0-9a-f]{8}|\|.*$|\s`)

// Golden returns one frame of each kind, by the kind's name. root is the path of the repository.
func Golden(t testing.TB, root string) map[string][]byte {
	t.Helper()
	// Glob sorts its results, so the frames of newer versions come last and overwrite older ones.
	files, _ := filepath.Glob(filepath.Join(root, "wire/testdata/golden/v*/*.hex"))

	frames := map[string][]byte{}
	for _, file := range files {
		dump, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		frame, err := hex.DecodeString(notData.ReplaceAllString(string(dump), ""))
		if err != nil {
			t.Fatalf("decode %s: %v", file, err)
		}
		frames[strings.TrimSuffix(filepath.Base(file)[3:], ".hex")] = frame
	}

	if kinds := len(wire.NewCodec().Layouts()); len(frames) != kinds {
		t.Fatalf("got %d golden frames, want %d, one per kind", len(frames), kinds)
	}
	return frames
}
