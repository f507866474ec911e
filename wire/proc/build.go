package proc

import (
	"runtime"
	"runtime/debug"
)

// version names the upcoming release that this source leads to.
const version = "v0.1.0-dev"

// The linker sets these variables, as in -X tandem/wire/proc.commit=…. They are empty otherwise.
var (
	commit  string
	rocksDB string // the RocksDB version that the node is linked with
)

// BuildLabels describes this binary as metric labels.
func BuildLabels(program string) map[string]string {
	return map[string]string{
		"program": program,
		"version": version,
		"commit":  commit,
		"go":      runtime.Version(),
		"rocksdb": rocksDB,
	}
}

// Build describes this binary for people: the versions of Tandem and Go and, if known, the commit and RocksDB version.
func Build() string {
	revision := commit
	modified := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			switch {
			case s.Key == "vcs.revision" && revision == "":
				revision = s.Value[:min(len(s.Value), 12)]
			case s.Key == "vcs.modified" && s.Value == "true":
				modified = " modified"
			}
		}
	}

	text := version
	if revision != "" {
		text += " " + revision + modified
	}
	text += " " + runtime.Version()
	if rocksDB != "" {
		text += " RocksDB " + rocksDB
	}
	return text
}
