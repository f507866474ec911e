package cluster

import (
	"cmp"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"tandem/cli/dev"
)

// shimSource is the source of the shim, a preloaded library that injects faults into a node's calls to the C library.
//
//go:embed shim/shim.c
var shimSource []byte

// shimLibrary is the name of the compiled shim in a cluster's directory.
const shimLibrary = "shim.so"

// DiskSizeVariable is the environment variable that makes the shim simulate a disk of so many MiB.
const DiskSizeVariable = "SHIM_DISK_MB"

var errShim = errors.New("cannot inject disk faults")

// The file operations that a Rule can match, as a bit set.
const (
	OpsRead = 1 << iota
	OpsWrite
	OpsSync
	opsOpen
	OpsAllocate // preallocating space and creating files
	opsRename
)

// The kinds of file that a Rule can match, as a bit set.
const (
	FilesLog = 1 << iota
	FilesTable
	FilesManifest
	FilesCurrent
	filesOptions
	filesOther
	FilesAll = 1<<iota - 1
)

// The actions that a Rule can take on a matching system call.
const (
	ActFail  = 1 + iota
	ActShort // a read or write transfers half its bytes; after a short write, the next write to that file fails
	ActSlow
	ActHang // the call blocks until the rule is cleared
)

// Rule describes a disk fault for the shim to inject. A rule whose Ops is 0 injects nothing.
type Rule struct {
	Ops, Files uint64
	Action     uint64
	Error      syscall.Errno
	Slow       time.Duration
	Every      uint64 // affect only every nth matching call; 0 and 1 mean all
	Most       uint64 // affect at most this many calls; 0 means no limit
	Rate       uint64 // limit O_DSYNC writes to this many bytes per second; 0 means no limit
}

// The layout of the control file, through which bench passes a Rule to the fault injection library (the shim) and reads
// its counters. Offsets are in 64-bit words, and match struct control in shim/shim.c.
const (
	wordBytes     = 8
	wordOps       = 0
	wordFiles     = 1
	wordHits      = 8
	wordLoads     = 9
	wordRate      = 10
	wordTaken     = 11
	wordTable     = 16
	tableEntries  = 8192
	entryWords    = 3 // words per file: its inode, its synced size, and whether a rule made a sync fail
	controlLength = wordBytes * (wordTable + tableEntries*entryWords)
)

// buildShim compiles the fault injection library (the shim) into a directory with $CC or cc, and returns the path of
// the library.
func buildShim(dir string) (string, error) {
	source := filepath.Join(dir, "shim.c")
	if err := os.WriteFile(source, shimSource, 0o644); err != nil {
		return "", fmt.Errorf("%w: %w", errShim, err)
	}

	compiler := cmp.Or(os.Getenv("CC"), "cc")
	library := filepath.Join(dir, shimLibrary)
	out, err := exec.Command(compiler, "-shared", "-fPIC", "-O2", "-o", library, source, "-ldl").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: a C compiler (cc or $CC) is required: %s: %w: %s", errShim, compiler, err, out)
	}
	return library, nil
}

// resetControl creates or clears the control file of the fault injection library, so that no fault is injected.
func resetControl(path string) error {
	if err := os.WriteFile(path, nil, 0o644); err != nil {
		return err
	}
	return os.Truncate(path, controlLength)
}

// Shims builds the fault injection library (the shim), and returns for each node a command-line prefix that loads the
// library. The prefix also shrinks the node's cache, so that reads reach the disk.
func Shims(p dev.Plan) ([][]string, error) {
	_, err := buildShim(p.Dir)

	wraps := [][]string{}
	for _, name := range p.Names {
		err = errors.Join(err, resetControl(ControlFile(p, name)))
		wraps = append(wraps, shimWrap(p, name))
	}
	return wraps, err
}

// shimWrap returns the command-line prefix that loads the shim into a node.
func shimWrap(p dev.Plan, name string) []string {
	return []string{"env", "LD_PRELOAD=" + filepath.Join(p.Dir, shimLibrary), "SHIM_CONTROL=" + ControlFile(p, name),
		"SHIM_FOLDER=" + dev.DataDir(p, name), "TANDEM_CACHE_MB=1"}
}

// TakeSpace sets how many bytes of a node's simulated disk (see DiskSizeVariable) are taken by other programs.
func TakeSpace(control string, bytes uint64) error { return putWords(control, wordTaken, bytes) }

// SetRule injects a disk fault by writing rule r to a node's control file. It resets the file's counters of matching
// and of affected calls. A rule whose Ops is 0 ends the fault and leaves the counters as they are.
func SetRule(control string, r Rule) error {
	// Ops is cleared first and set last, so that the shim never applies a half-written rule.
	err := putWords(control, wordOps, 0)
	if err == nil && r.Ops != 0 {
		const calls, hits = 0, 0
		err = putWords(control, wordFiles, r.Files, r.Action, uint64(r.Error), uint64(r.Slow.Microseconds()), r.Every,
			r.Most, calls, hits)
	}
	if err == nil {
		err = putWords(control, wordRate, r.Rate)
	}
	if err != nil {
		return err
	}
	return putWords(control, wordOps, r.Ops)
}

// putWords overwrites the words of a control file from an index on.
func putWords(control string, index int64, words ...uint64) error {
	file, err := os.OpenFile(control, os.O_WRONLY, 0)
	if err != nil {
		return fmt.Errorf("%w: %w", errShim, err)
	}
	defer file.Close()

	return binary.Write(io.NewOffsetWriter(file, index*wordBytes), binary.NativeEndian, words)
}

// Synced is the part of a file that survives a power loss.
type Synced struct {
	Known bool // the fault injection library tracks the file, so Bytes is valid
	Bytes int64
}

// ShimState is what a node's fault injection library (the shim) has recorded.
type ShimState struct {
	Hits   uint64            // the number of system calls that the current rule has affected
	Loads  uint64            // the number of processes that have loaded the shim
	Synced map[uint64]Synced // the synced part of each file, by inode
}

// ReadShim reads the state of a node's fault injection library from its control file.
func ReadShim(control string) (ShimState, error) {
	b, err := os.ReadFile(control)
	if err == nil && len(b) != controlLength {
		err = fmt.Errorf("the fault injector's control file has %d bytes, expected %d", len(b), controlLength)
	}
	if err != nil {
		return ShimState{}, fmt.Errorf("%w: read %s: %w", errShim, control, err)
	}

	word := func(i int) uint64 { return binary.NativeEndian.Uint64(b[i*wordBytes:]) }
	s := ShimState{Hits: word(wordHits), Loads: word(wordLoads), Synced: map[uint64]Synced{}}
	for i := wordTable; i < wordTable+tableEntries*entryWords; i += entryWords {
		if inode := word(i); inode != 0 {
			s.Synced[inode] = Synced{Known: true, Bytes: int64(word(i + 1))}
		}
	}
	return s, nil
}

// CheckShims returns an error if a node has not loaded the fault injection library.
func CheckShims(p dev.Plan) error {
	for _, name := range p.Names {
		s, err := ReadShim(ControlFile(p, name))
		if err != nil {
			return err
		}
		if s.Loads == 0 {
			return fmt.Errorf("%w: %s did not load the fault injection library in LD_PRELOAD", errShim, name)
		}
	}
	return nil
}

// RuleText describes a rule for a report.
func RuleText(r Rule) string {
	ops := bitNames(r.Ops, "read", "write", "sync", "open", "allocate", "rename")
	files := bitNames(r.Files, "log", "table", "manifest", "current", "options", "other")
	text := fmt.Sprintf("%s of %s: ", ops, files)

	switch r.Action {
	case ActSlow:
		text += fmt.Sprintf("delayed by %v", r.Slow)
	case ActHang:
		text += "hanging"
	case ActShort:
		text += fmt.Sprintf("cut short, then %v", r.Error)
	default:
		text += r.Error.Error()
	}

	if r.Every > 1 {
		text += fmt.Sprintf(", one in %d", r.Every)
	}
	return text
}

// bitNames joins the names of the bits that are set. The first name is that of the lowest bit.
func bitNames(bits uint64, names ...string) string {
	var set []string
	for i, name := range names {
		if bits>>i&1 > 0 {
			set = append(set, name)
		}
	}
	return strings.Join(set, ",")
}
