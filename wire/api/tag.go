package api

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"tandem/shard"
)

// Preconditions holds the If-Match and If-None-Match headers of a request.
type Preconditions struct{ IfMatch, IfNoneMatch TagList }

// MaxTags limits the entity tags in a write's If-Match or If-None-Match header, so that they fit into one frame.
const MaxTags = 16

// ErrInvalidTag means that a precondition is not a valid list of entity tags (RFC 9110, section 8.8.3).
var ErrInvalidTag = errors.New("invalid entity tag")

// GzipSuffix is appended to the tag of a compressed response, because different bytes need a different strong tag
// (RFC 9110, section 8.8.3.3).
const GzipSuffix = "-gzip"

// MaxTagBytes is the length of the longest tag: two 20-digit numbers, the hyphen, a suffix and the quotes.
const MaxTagBytes = 20 + 1 + 20 + suffixBytes + 2

// suffixBytes is the length of a shard.TagSuffix that is not empty.
const suffixBytes = len("-0123abcd")

// EntityTag names a version of a user in one cluster.
type EntityTag struct {
	Position shard.Position
	Suffix   string // identifies the cluster; see shard.TagSuffix
}

// TagList is the value of If-Match or If-None-Match. It may name versions of several clusters.
type TagList struct {
	Kind shard.ConditionKind // 0 if the request does not have the header
	Tags []EntityTag

	OmitsWeak bool // the header had a valid weak tag (W/"..."), which was left out of Tags
}

// AppendTag appends a quoted entity tag: "epoch-lsn" and the cluster's suffix.
func AppendTag(b []byte, tag EntityTag) []byte {
	b = strconv.AppendUint(append(b, '"'), tag.Position.Epoch, 10)
	b = strconv.AppendUint(append(b, '-'), tag.Position.LSN, 10)
	return append(append(b, tag.Suffix...), '"')
}

// ParseTags parses the value of If-Match, or of If-None-Match if allowWeak is set. It omits the tags that can never
// match: tags in a format that no gateway uses, and weak tags in If-Match (RFC 9110, section 8.8.3.2). Its error wraps
// ErrInvalidTag.
func ParseTags(text string, allowWeak bool) (TagList, error) {
	if strings.Trim(text, " \t") == "*" {
		return TagList{Kind: shard.AnyVersion}, nil
	}

	rest := strings.TrimLeft(text, " \t,")
	if rest == "" {
		return TagList{}, fmt.Errorf(`%w: expected * or a list of tags like "1-42", found none`, ErrInvalidTag)
	}

	list := TagList{Kind: shard.OneOf}
	for rest != "" {
		// Cut off the next tag, which has the form "value" or W/"value".
		quoted, isWeak := strings.CutPrefix(rest, "W/")
		unquoted, opened := strings.CutPrefix(quoted, `"`)
		value, after, closed := strings.Cut(unquoted, `"`)
		after = strings.TrimLeft(after, " \t")

		hasControl := strings.ContainsFunc(value, func(c rune) bool { return c <= ' ' || c == 0x7f })
		isQuoted := opened && closed
		endsEntry := after == "" || after[0] == ','
		if !isQuoted || hasControl || !endsEntry {
			return TagList{}, fmt.Errorf(`%w: expected * or a list of tags like "1-42", found %q`, ErrInvalidTag, text)
		}
		rest = strings.TrimLeft(after, " \t,")

		// Ignore GzipSuffix: the tag of a compressed response names the same version of the user.
		epoch, tail, _ := strings.Cut(strings.TrimSuffix(value, GzipSuffix), "-")
		lsn, _, _ := strings.Cut(tail, "-")
		tag := EntityTag{Suffix: tail[len(lsn):]}
		tag.Position.Epoch, _ = strconv.ParseUint(epoch, 10, 64)
		tag.Position.LSN, _ = strconv.ParseUint(lsn, 10, 64)

		// Accept only tags that a gateway could have issued: numbers without leading zeros, and an LSN above 0.
		canonical := strconv.FormatUint(tag.Position.Epoch, 10) == epoch && strconv.FormatUint(tag.Position.LSN, 10) == lsn
		suffixFits := tag.Suffix == "" || len(tag.Suffix) == suffixBytes
		valid := canonical && tag.Position.LSN > 0 && suffixFits
		if valid && isWeak && !allowWeak {
			list.OmitsWeak = true
		} else if valid && !slices.Contains(list.Tags, tag) {
			list.Tags = append(list.Tags, tag)
		}
	}

	return list, nil
}
