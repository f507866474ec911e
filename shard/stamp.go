package shard

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"slices"
)

// A stamp names a moment in a way that every gateway of a cluster understands, without a wall clock (rule R83). Its
// text is the URL-safe base64 of a list of readings. Each has 4 bytes for the id of a clock and 8 for its time in ns,
// both big-endian.
//
// The last reading is of the cluster's clock, and fixes when a write expires. The others are of the boot-time clocks of
// a gateway and of some nodes. They let a gateway reject an old stamp by itself. A gateway of v0.11.0
// refuses a stamp without them.

const (
	// driftDivisor bounds how much the rates of two boot-time clocks usually differ: by one sixth.
	driftDivisor = 6

	// clusterClockID stands for the cluster's clock in a stamp.
	clusterClockID = 0

	// StampLife is how long after its stamp a write may start, in ns. The rest of RememberFor allows for a leader
	// whose reading of the cluster's clock is behind the stamp's.
	StampLife = RememberFor / 10 * 8

	// maxReadingError limits how early a stamp's spare readings may be. To a gateway that knows such a clock better,
	// the stamp looks older by that much.
	maxReadingError = StampLife / 8

	minReadings = 2 // a gateway and a node, so that other gateways can judge the stamp
	maxReadings = 4 // a gateway and three nodes, so that a stamp outlasts the restart of any three of them

	processBytes = 4
	readingBytes = processBytes + 8
	stampBytes   = (maxReadings + 1) * readingBytes // at most
)

// ClockSample relates the clock of a process to the local one. At the local time At, it was ahead by Least to Most ns.
type ClockSample struct {
	Process         uint32 // random for each run, because a reboot resets the clock
	At, Least, Most int64
}

// drift returns how far a clock may have moved against the local one since its sample.
func drift(s ClockSample, now int64) int64 { return max(now-s.At, 0) / driftDivisor }

// ClockError returns the width of the range in which a sample places its clock now.
func ClockError(s ClockSample, now int64) int64 { return s.Most - s.Least + 2*drift(s, now) }

// NewStamp returns a stamp for a moment no later than now, from the most precise samples. It reorders them.
// reading is the cluster's clock at that moment, or 0 if no node has it.
func NewStamp(samples []ClockSample, now, reading int64) string {
	slices.SortFunc(samples, func(a, b ClockSample) int { return cmp.Compare(ClockError(a, now), ClockError(b, now)) })

	var raw []byte
	for i, s := range samples[:min(len(samples), maxReadings)] {
		if i >= minReadings && ClockError(s, now) > maxReadingError {
			break
		}
		raw = binary.BigEndian.AppendUint32(raw, s.Process)
		raw = binary.BigEndian.AppendUint64(raw, uint64(now+s.Least-drift(s, now)))
	}
	if reading != 0 {
		raw = binary.BigEndian.AppendUint32(raw, clusterClockID)
		raw = binary.BigEndian.AppendUint64(raw, uint64(reading))
	}

	return base64.RawURLEncoding.EncodeToString(raw)
}

// StampExpiry returns when a write with a valid stamp expires on the cluster's clock, or 0 if the stamp does not say.
func StampExpiry(stamp string) int64 {
	var buffer [stampBytes]byte
	raw, _ := base64.RawURLEncoding.AppendDecode(buffer[:0], []byte(stamp))
	last := raw[max(len(raw)-readingBytes, 0):]
	if len(last) < readingBytes || binary.BigEndian.Uint32(last) != clusterClockID {
		return 0
	}

	return int64(binary.BigEndian.Uint64(last[processBytes:])) + StampLife
}

// StampAge returns an upper bound on a stamp's age. It returns StampLife for an older stamp, and for one that has none
// of the sampled clocks. ok is false if the text is not a stamp.
//
// One clock's bound is too low if a hypervisor has stopped it, so the age is at least what any clock has certainly
// advanced since its reading.
func StampAge(stamp string, samples []ClockSample, now int64) (age int64, ok bool) {
	var buffer [stampBytes]byte
	raw, err := base64.RawURLEncoding.AppendDecode(buffer[:0], []byte(stamp))
	if err != nil || len(raw) == 0 || len(raw)%readingBytes != 0 {
		return StampLife, false
	}

	age = StampLife
	var proven int64 // the most that any clock has certainly advanced
	for ; len(raw) > 0; raw = raw[readingBytes:] {
		process := binary.BigEndian.Uint32(raw)
		then := int64(binary.BigEndian.Uint64(raw[processBytes:]))
		for _, s := range samples {
			if bound := now + s.Most + drift(s, now) - then; s.Process == process && bound >= 0 {
				age = min(age, bound)
				proven = max(proven, bound-ClockError(s, now))
			}
		}
	}

	return min(max(age, proven), StampLife), true
}
