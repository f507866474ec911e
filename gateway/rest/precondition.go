package rest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"tandem/shard"
	"tandem/wire/api"
)

// maxReadTags is the most ETags in a precondition of a read. It is effectively no limit, because a read's ETags, unlike
// a write's, are not sent to a node.
const maxReadTags = http.DefaultMaxHeaderBytes

func hasPreconditions(header http.Header) bool {
	return len(header["If-Match"])+len(header["If-None-Match"]) > 0
}

// parsePreconditions parses If-Match and If-None-Match, each with at most maxTags versions. No resource has a
// modification date, so If-Modified-Since and If-Unmodified-Since are ignored (RFC 9110, sections 13.1.3 and 13.1.4).
func parsePreconditions(header http.Header, maxTags int) (conditions api.Preconditions, invalid *response) {
	for _, name := range [...]string{"If-Match", "If-None-Match"} {
		values := header[name]
		if len(values) == 0 {
			continue
		}

		list, err := api.ParseTags(strings.Join(values, ","), name == "If-None-Match")
		if err == nil && len(list.Tags) > maxTags {
			err = fmt.Errorf("%w: expected at most %d versions for a write, found %d",
				api.ErrInvalidTag, maxTags, len(list.Tags))
		}
		if err != nil {
			return conditions, newProblem(api.CodeInvalidParameter, name+": "+err.Error())
		}

		if name == "If-Match" {
			conditions.IfMatch = list
		} else {
			conditions.IfNoneMatch = list
		}
	}

	return conditions, nil
}

// applyPreconditions turns the response to a GET or HEAD into a 412 or 304 if its preconditions require that.
// Preconditions apply only to a 200 or a 404; any other status takes precedence (RFC 9110, section 13.2.1).
func applyPreconditions(conditions *api.Preconditions, resp *response) {
	if resp.status != http.StatusOK && resp.status != http.StatusNotFound {
		return
	}

	tag := resp.version
	current := shard.Record{Epoch: tag.Position.Epoch, LSN: tag.Position.LSN}
	if resp.status == http.StatusOK {
		current.ID = "exists" // shard.Weigh only checks whether the id is empty
	}

	unmet := shard.Weigh(conditionOn(conditions.IfMatch, tag), conditionOn(conditions.IfNoneMatch, tag), current)
	switch unmet {
	case shard.MatchUnmet:
		failed := problem(api.CodePreconditionFailed, unmetDetail(unmet, conditions, &current))
		failed.etag = resp.etag
		failed.readFrom, failed.disconnected = resp.readFrom, resp.disconnected
		failed.nodesTouched = resp.nodesTouched
		failed.reservation = resp.reservation // the buffer space must still be released
		*resp = failed

	case shard.UnlessUnmet:
		resp.status = http.StatusNotModified
		resp.body = nil
		resp.gzipped = false
	}
}

// conditionOn converts a tag list for shard.Weigh, which evaluates preconditions. conditionOn itself compares the list
// with the user's current tag. If the list contains that tag, the result is equivalent to *. Otherwise the result has
// the list's kind but no tags.
func conditionOn(list api.TagList, current api.EntityTag) shard.Condition {
	if slices.Contains(list.Tags, current) {
		return shard.Condition{Kind: shard.AnyVersion}
	}
	return shard.Condition{Kind: list.Kind}
}

// unmetDetail explains a failed precondition. current has an empty id if the user does not exist, and LSN 0 for a
// resource without versions. If both headers are met, the filter of a write was not.
func unmetDetail(unmet shard.Unmet, conditions *api.Preconditions, current *shard.Record) string {
	switch {
	case unmet == 0:
		return "if: the user does not match the condition"
	case unmet == shard.UnlessUnmet && current.LSN == 0:
		return "If-None-Match: the resource exists"
	case unmet == shard.UnlessUnmet && conditions.IfNoneMatch.Kind == shard.AnyVersion:
		return "If-None-Match: * requires that the user does not exist; its current version is in the ETag header"
	case unmet == shard.UnlessUnmet:
		return "If-None-Match matches the user's current version, which is in the ETag header"
	case current.ID == "":
		return "If-Match: no such user"
	case current.LSN == 0:
		return "If-Match: this resource has no versions"
	case conditions.IfMatch.OmitsWeak:
		return "If-Match: a weak tag never matches; remove the W/, which a proxy adds when it compresses a response"
	}
	return "If-Match does not match the user's current version, which is in the ETag header"
}
