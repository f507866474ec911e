package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"tandem/shard"
)

// maxTags is how many versions each precondition of a write may name: so many fit in its frame.
const maxTags = 16

// errTag is the class of a condition that is not a list of entity tags (RFC 9110, section 8.8.3).
var errTag = errors.New("bad entity tag")

// gzipMark ends the tag of a version whose JSON was sent compressed: other bytes have another strong tag (RFC 9110,
// section 8.8.3.3).
const gzipMark = "-gzip"

// maxTagBytes is the length of the longest tag: two 20-digit numbers, the hyphen, a suffix and the quotes.
const maxTagBytes = 20 + 1 + 20 + suffixBytes + 2

// suffixBytes is the length of a shard.TagSuffix that is not empty.
const suffixBytes = len("-0123abcd")

// entityTag names a version of a user in one cluster.
type entityTag struct {
	at     shard.Position
	suffix string // the cluster's shard.TagSuffix
}

// tagList is the value of If-Match or If-None-Match. It may name versions of several clusters.
type tagList struct {
	kind shard.ConditionKind // 0 without the header
	tags []entityTag
}

// appendTag appends a quoted entity tag: "epoch-lsn" and the cluster's suffix.
func appendTag(b []byte, tag entityTag) []byte {
	b = strconv.AppendUint(append(b, '"'), tag.at.Epoch, 10)
	b = strconv.AppendUint(append(b, '-'), tag.at.LSN, 10)
	return append(append(b, tag.suffix...), '"')
}

// parseTags reads the value of If-Match, or of If-None-Match if weak is set: a user of any version for *, else of one
// of the versions that it names. A tag that no version has names none, nor does a weak one where it does not count (RFC
// 9110, section 8.8.3.2). Error: errTag.
func parseTags(text string, weak bool) (tagList, error) {
	if strings.Trim(text, " \t") == "*" {
		return tagList{kind: shard.AnyVersion}, nil
	}
	c, tags := tagList{kind: shard.OneOf}, 0
	for rest := strings.TrimLeft(text, " \t,"); rest != ""; rest = strings.TrimLeft(rest, " \t,") {
		bare, isWeak := strings.CutPrefix(rest, "W/")
		end := 0
		if strings.HasPrefix(bare, `"`) {
			end = 1 + strings.IndexByte(bare[1:], '"')
		}
		after := strings.TrimLeft(bare[min(end+1, len(bare)):], " \t")
		if end < 1 || strings.ContainsFunc(bare[:end], func(c rune) bool { return c <= ' ' || c == 0x7f }) ||
			after != "" && after[0] != ',' {
			return tagList{}, fmt.Errorf(`%w: expected * or a list of tags like "1-42", found %q`, errTag, text)
		}

		epoch, tail, _ := strings.Cut(strings.TrimSuffix(bare[1:end], gzipMark), "-") // the same version in another form
		lsn, _, _ := strings.Cut(tail, "-")
		tag := entityTag{suffix: tail[len(lsn):]}
		tag.at.Epoch, _ = strconv.ParseUint(epoch, 10, 64)
		tag.at.LSN, _ = strconv.ParseUint(lsn, 10, 64)

		// A version has only one spelling, and no LSN is 0.
		canonical := strconv.FormatUint(tag.at.Epoch, 10) == epoch && strconv.FormatUint(tag.at.LSN, 10) == lsn
		valid := canonical && tag.at.LSN > 0 && (tag.suffix == "" || len(tag.suffix) == suffixBytes)
		if valid && (weak || !isWeak) && !slices.Contains(c.tags, tag) {
			c.tags = append(c.tags, tag)
		}
		tags, rest = tags+1, after
	}
	if tags == 0 {
		return tagList{}, fmt.Errorf(`%w: expected * or a list of tags like "1-42", found none`, errTag)
	}
	return c, nil
}
