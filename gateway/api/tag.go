package api

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"tandem/shard"
)

// Preconditions are those of a request: If-Match and If-None-Match.
type Preconditions struct{ IfMatch, IfNoneMatch TagList }

// MaxTags is how many versions each precondition of a write may name: so many fit in its frame.
const MaxTags = 16

// ErrInvalidTag is the class of a condition that is not a list of entity tags (RFC 9110, section 8.8.3).
var ErrInvalidTag = errors.New("bad entity tag")

// GzipSuffix ends the tag of a version whose JSON was sent compressed: other bytes have another strong tag (RFC 9110,
// section 8.8.3.3).
const GzipSuffix = "-gzip"

// MaxTagBytes is the length of the longest tag: two 20-digit numbers, the hyphen, a suffix and the quotes.
const MaxTagBytes = 20 + 1 + 20 + suffixBytes + 2

// suffixBytes is the length of a shard.TagSuffix that is not empty.
const suffixBytes = len("-0123abcd")

// EntityTag names a version of a user in one cluster.
type EntityTag struct {
	Position shard.Position
	Suffix   string // the cluster's shard.TagSuffix
}

// TagList is the value of If-Match or If-None-Match. It may name versions of several clusters.
type TagList struct {
	Kind shard.ConditionKind // 0 without the header
	Tags []EntityTag
}

// AppendTag appends a quoted entity tag: "epoch-lsn" and the cluster's suffix.
func AppendTag(b []byte, tag EntityTag) []byte {
	b = strconv.AppendUint(append(b, '"'), tag.Position.Epoch, 10)
	b = strconv.AppendUint(append(b, '-'), tag.Position.LSN, 10)
	return append(append(b, tag.Suffix...), '"')
}

// ParseTags reads the value of If-Match, or of If-None-Match if weak is set: a user of any version for *, else of one
// of the versions that it names. A tag that no version has names none, nor does a weak one where it does not count (RFC
// 9110, section 8.8.3.2). Error: ErrInvalidTag.
func ParseTags(text string, weak bool) (TagList, error) {
	if strings.Trim(text, " \t") == "*" {
		return TagList{Kind: shard.AnyVersion}, nil
	}
	c, tags := TagList{Kind: shard.OneOf}, 0
	for rest := strings.TrimLeft(text, " \t,"); rest != ""; rest = strings.TrimLeft(rest, " \t,") {
		bare, isWeak := strings.CutPrefix(rest, "W/")
		end := 0
		if strings.HasPrefix(bare, `"`) {
			end = 1 + strings.IndexByte(bare[1:], '"')
		}
		after := strings.TrimLeft(bare[min(end+1, len(bare)):], " \t")
		if end < 1 || strings.ContainsFunc(bare[:end], func(c rune) bool { return c <= ' ' || c == 0x7f }) ||
			after != "" && after[0] != ',' {
			return TagList{}, fmt.Errorf(`%w: expected * or a list of tags like "1-42", found %q`, ErrInvalidTag, text)
		}

		epoch, tail, _ := strings.Cut(strings.TrimSuffix(bare[1:end], GzipSuffix), "-") // the same version in another form
		lsn, _, _ := strings.Cut(tail, "-")
		tag := EntityTag{Suffix: tail[len(lsn):]}
		tag.Position.Epoch, _ = strconv.ParseUint(epoch, 10, 64)
		tag.Position.LSN, _ = strconv.ParseUint(lsn, 10, 64)

		// A version has only one spelling, and no LSN is 0.
		canonical := strconv.FormatUint(tag.Position.Epoch, 10) == epoch && strconv.FormatUint(tag.Position.LSN, 10) == lsn
		valid := canonical && tag.Position.LSN > 0 && (tag.Suffix == "" || len(tag.Suffix) == suffixBytes)
		if valid && (weak || !isWeak) && !slices.Contains(c.Tags, tag) {
			c.Tags = append(c.Tags, tag)
		}
		tags, rest = tags+1, after
	}
	if tags == 0 {
		return TagList{}, fmt.Errorf(`%w: expected * or a list of tags like "1-42", found none`, ErrInvalidTag)
	}
	return c, nil
}
