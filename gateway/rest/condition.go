package rest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"tandem/gateway/api"
	"tandem/shard"
)

// readConditions reads the preconditions of a request, each of which names at most so many versions, or says what is
// wrong with them. Nothing here has a modification date, so If-Modified-Since and If-Unmodified-Since are passed over
// (RFC 9110, sections 13.1.3 and 13.1.4).
func readConditions(h http.Header, most int) (p api.Preconditions, refused *response) {
	for _, name := range [...]string{"If-Match", "If-None-Match"} {
		lines := h[name]
		if len(lines) == 0 {
			continue
		}
		c, err := api.ParseTags(strings.Join(lines, ","), name == "If-None-Match")
		if err == nil && len(c.Tags) > most {
			err = fmt.Errorf("%w: expected at most %d versions for a write, found %d", api.ErrInvalidTag, most, len(c.Tags))
		}
		if err != nil {
			a := problem(http.StatusBadRequest, name+": "+err.Error(), nil)
			return p, &a
		}
		if name == "If-Match" {
			p.IfMatch = c
		} else {
			p.IfNoneMatch = c
		}
	}
	return p, nil
}

// conditionOn returns a precondition as shard.Weigh needs it for the user whose tag is current. A list that names
// that tag means the same as *, and one that does not means the same as an empty list.
func conditionOn(list api.TagList, current api.EntityTag) shard.Condition {
	if slices.Contains(list.Tags, current) {
		return shard.Condition{Kind: shard.AnyVersion}
	}

	return shard.Condition{Kind: list.Kind}
}

// unmetDetail says which precondition is not met by a user, by none (an empty id), or by what has no version. unless is
// If-None-Match.
func unmetDetail(unmet shard.Unmet, unless api.TagList, current shard.Record) string {
	switch {
	case unmet == shard.UnlessUnmet && current.LSN == 0:
		return "If-None-Match: something is there"
	case unmet == shard.UnlessUnmet && unless.Kind == shard.AnyVersion:
		return "If-None-Match: * wants no such user, but there is one; its version is in ETag"
	case unmet == shard.UnlessUnmet:
		return "If-None-Match names the version of the user; the current version is in ETag"
	case current.ID == "":
		return "If-Match: there is no such user"
	case current.LSN == 0:
		return "If-Match names a version, and what is there has none"
	}
	return "If-Match does not name the version of the user; the current version is in ETag"
}

// conditional makes of a resource's answer to a GET or a HEAD what its preconditions want: 412 or 304. They count for
// what is there, and for a user that is not; any other failure comes before them (RFC 9110, section 13.2.1).
func conditional(p api.Preconditions, a response) response {
	current := shard.Record{ID: "there", Epoch: a.version.Position.Epoch, LSN: a.version.Position.LSN}
	if a.status == http.StatusNotFound {
		current.ID = ""
	} else if a.status != http.StatusOK {
		return a
	}
	unmet := shard.Weigh(conditionOn(p.IfMatch, a.version), conditionOn(p.IfNoneMatch, a.version), current)
	if unmet == shard.MatchUnmet {
		b := problem(http.StatusPreconditionFailed, unmetDetail(unmet, p.IfNoneMatch, current), nil)
		b.etag, b.touched = a.etag, a.touched
		return b
	}
	if unmet == shard.UnlessUnmet {
		a.status, a.body, a.encoding = http.StatusNotModified, nil, ""
	}
	return a
}
