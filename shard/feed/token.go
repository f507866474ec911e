package feed

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"tandem/shard"
)

// Phase is the stage that a feed has reached for one shard: copying its existing users, or delivering only new writes.
type Phase uint8

// The phases. A shard passes through them in order, and returns to Resetting after a gap.
const (
	Resetting Phase = iota // the consumer must be told to forget the shard's users
	Waiting                // the copy has not begun, and the shard has no position yet
	Scanning               // the users up to Progress.After have been copied
	Settling               // all pages are read, but they may show writes that the position has not reached yet
	Live                   // the consumer has the shard's state at the position
)

// Progress is what a consumer has received of one shard.
type Progress struct {
	Shard    int
	Phase    Phase
	Position shard.Position // the last write delivered; valid in Scanning and later phases
	After    string         // while Scanning: the last id that the copy has passed; "" before the first page

	// Awaited is the last write that a page may have reflected, until Position reaches it; otherwise zero. The copy has
	// left out the users of the writes up to it, so the consumer has a gap if the log loses one.
	Awaited shard.Position
}

// Partition selects the shards s with s mod Of = Index.
type Partition struct{ Index, Of int }

// Token is the point from which a feed resumes.
type Token struct {
	Incarnation [16]byte
	Shards      int // number of shards in the whole cluster
	Partition   Partition
	Progress    []Progress // one for each shard of the partition, in shard order
}

// ErrToken means that a text is not a token.
var ErrToken = errors.New(`expected "now", "oldest", or the token of a checkpoint`)

const (
	tokenFormat = 1
	awaitedMark = 7 // in the place of a phase: Progress.Awaited follows, and then the shard itself
	phaseBits   = 3 // a shard's phase shares a varint with its epoch
	phaseMask   = 1<<phaseBits - 1

	// maxTokenBytes is the max length of a token's text. Even a token with shard.MaxShards shards and the largest
	// possible positions is shorter.
	maxTokenBytes = 32 << 10
)

// NewToken returns the token of a consumer that has received nothing. The partition must be valid.
func NewToken(incarnation [16]byte, shards int, p Partition) Token {
	t := Token{Incarnation: incarnation, Shards: shards, Partition: p}
	for s := p.Index; s < shards; s += p.Of {
		t.Progress = append(t.Progress, Progress{Shard: s, Phase: Waiting})
	}

	return t
}

// EncodeToken returns a token as text that needs no escaping in a URL. The text includes a checksum to detect
// truncation and typos. It is not signed, because a token grants nothing that its holder could not request anyway.
//
// The text is the base64 of these bytes, in which each number is a uvarint:
//
//	header      tokenFormat, the 16 bytes of the incarnation, Shards, Partition.Index, Partition.Of
//	each shard  epoch<<phaseBits | phase, the LSN, and while Scanning the length and the bytes of After
//	            If it has Awaited, that comes first: epoch<<phaseBits | awaitedMark, and the LSN
//	checksum    the CRC-32 of all that, in four bytes
func EncodeToken(t Token) string {
	b := append(make([]byte, 0, 64+8*len(t.Progress)), tokenFormat)
	b = append(b, t.Incarnation[:]...)
	for _, n := range [...]int{t.Shards, t.Partition.Index, t.Partition.Of} {
		b = binary.AppendUvarint(b, uint64(n))
	}

	for _, p := range t.Progress {
		if p.Awaited.LSN > 0 {
			b = binary.AppendUvarint(b, p.Awaited.Epoch<<phaseBits|awaitedMark)
			b = binary.AppendUvarint(b, p.Awaited.LSN)
		}
		b = binary.AppendUvarint(b, p.Position.Epoch<<phaseBits|uint64(p.Phase))
		b = binary.AppendUvarint(b, p.Position.LSN)
		if p.Phase == Scanning {
			b = binary.AppendUvarint(b, uint64(len(p.After)))
			b = append(b, p.After...)
		}
	}

	b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))

	return base64.RawURLEncoding.EncodeToString(b)
}

// DecodeToken is the inverse of EncodeToken. Its only error is ErrToken.
func DecodeToken(text string) (Token, error) {
	if len(text) > maxTokenBytes {
		return Token{}, fmt.Errorf("%w: found %d characters, more than any token has", ErrToken, len(text))
	}

	var t Token
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	end := len(b) - crc32.Size
	if err != nil || end <= len(t.Incarnation) || crc32.ChecksumIEEE(b[:end]) != binary.BigEndian.Uint32(b[end:]) {
		return Token{}, fmt.Errorf("%w: the text is incomplete, altered or not a token", ErrToken)
	}
	if b[0] != tokenFormat {
		return Token{}, fmt.Errorf("%w: the token has format %d, but this release reads only format %d",
			ErrToken, b[0], tokenFormat)
	}

	t.Incarnation = [16]byte(b[1:])
	b = b[1+len(t.Incarnation) : end]

	// next reads one number. It clears valid if that is missing or above limit.
	valid := true
	next := func(limit uint64) uint64 {
		n, size := binary.Uvarint(b)
		if size <= 0 || n > limit {
			valid = false
			return 0
		}
		b = b[size:]
		return n
	}

	t.Shards = int(next(shard.MaxShards))
	t.Partition.Index = int(next(shard.MaxShards))
	t.Partition.Of = int(next(uint64(t.Shards)))
	valid = valid && t.Partition.Index < t.Partition.Of

	scans := 0
	for s := t.Partition.Index; valid && s < t.Shards; s += t.Partition.Of {
		head := next(math.MaxUint64)
		p := Progress{Shard: s}
		if head&phaseMask == awaitedMark {
			p.Awaited = shard.Position{Epoch: head >> phaseBits, LSN: next(math.MaxInt64)}
			valid = valid && p.Awaited.LSN > 0
			head = next(math.MaxUint64)
		}
		p.Phase = Phase(head & phaseMask)
		p.Position = shard.Position{Epoch: head >> phaseBits, LSN: next(math.MaxInt64)}
		if p.Phase == Scanning {
			size := int(next(shard.MaxID))
			p.After = string(b[:min(size, len(b))])
			b = b[len(p.After):]
			valid = valid && len(p.After) == size
			scans++
		}

		valid = valid && p.Phase <= Live && scans <= maxScans
		t.Progress = append(t.Progress, p)
	}
	if !valid || len(b) > 0 {
		return Token{}, fmt.Errorf("%w: the token's content is invalid", ErrToken)
	}

	return t, nil
}
