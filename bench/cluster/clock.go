package cluster

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"tandem/cli/dev"
	"tandem/internal/proc"
)

// Machine code of time.now, from Go's runtime/time_linux_amd64.s. The function returns the wall clock's seconds in AX.
const (
	nowReturn   = "\x48\x89\xfb\x48\x01\xd1\x48\x83\xc4\x10\x5d\xc3" // from MOVQ DI, BX to RET
	nowFallback = "\x48\xc7\xc0\xe4\x00\x00"                         // then the fallback to a system call, unused
	addToAX     = "\x48\x05"                                         // takes a 32-bit operand
)

// SkewedBin returns a directory for Step.Bin, with a node whose wall clock is off by skew. It patches a copy of the
// binary, because Go reads the clock without the C library, and a time namespace cannot shift the wall clock.
func SkewedBin(p dev.Plan, skew time.Duration) (string, error) {
	code, err := os.ReadFile(proc.Binary(p.Bin, "node"))
	if err != nil {
		return "", err
	}
	original := []byte(nowReturn + nowFallback)
	if bytes.Count(code, original) != 1 {
		return "", fmt.Errorf("%w: a wrong clock needs a node for linux/amd64 with a known time.now", ErrFault)
	}

	patch := binary.LittleEndian.AppendUint32([]byte(addToAX), uint32(skew/time.Second))
	copy(code[bytes.Index(code, original):], append(patch, nowReturn...))

	dir, err := os.MkdirTemp(p.Dir, "skewed-")
	if err != nil {
		return "", err
	}
	return dir, os.WriteFile(filepath.Join(dir, "node"), code, 0o755)
}
