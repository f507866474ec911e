package rest

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"tandem/router"
	"tandem/shard"
	"tandem/shard/feed"
	"tandem/wire/api"
)

// feedParameters are the query parameters of the feed.
var feedParameters = []string{"since", "follow", "partition", "on_gap", "include", "fields"}

// parseFeedQuery returns a feed's starting position and options, or its invalid parameters. A resume token of another
// cluster is accepted here; feed.Step then ends the feed as if the next writes were no longer available.
func parseFeedQuery(query url.Values, set *router.ViewSet) (token feed.Token, o feed.Options, bad []api.FieldError) {
	o = feed.Options{PageUsers: feed.MaxPageUsers, Follow: query.Get("follow") == "true",
		CopyOnGap: query.Get("on_gap") == "copy"}
	if couldReadOneUser(query) {
		bad = append(bad, api.FieldError{Field: "id", Detail: `"changes" is reserved; to read the change feed, add a ` +
			"parameter such as follow=false"})
	}
	if query.Has("follow") && !o.Follow && query.Get("follow") != "false" {
		bad = append(bad, api.FieldError{Field: "follow", Detail: "expected true or false"})
	}
	if query.Has("on_gap") && !o.CopyOnGap && query.Get("on_gap") != "fail" {
		bad = append(bad, api.FieldError{Field: "on_gap", Detail: `expected "fail" or "copy"`})
	}

	shards := len(set.Views)
	partition, valid := feed.Partition{Of: 1}, true
	if query.Has("partition") {
		partition, valid = parsePartition(query.Get("partition"), shards)
	}
	if !valid {
		detail := fmt.Sprintf("expected I/N such as 0/3, with I below N, and N at most the number of shards, %d", shards)
		return token, o, append(bad, api.FieldError{Field: "partition", Detail: detail})
	}

	token = feed.NewToken(set.Cluster, shards, partition)
	switch since := query.Get("since"); {
	case since == "now":
		o.Origin = shard.FromNow
	case since == "oldest":
		o.Origin = shard.FromOldest
	// An empty since is rejected as an invalid token. The client has probably lost its token, and does not want the
	// full copy that omitting since would start.
	case query.Has("since"):
		var err error
		token, err = feed.DecodeToken(since)
		if err != nil {
			bad = append(bad, api.FieldError{Field: "since", Detail: err.Error()})
		} else if query.Has("partition") && token.Partition != partition {
			detail := fmt.Sprintf("does not match the token in the since parameter, which is for partition %d/%d",
				token.Partition.Index, token.Partition.Of)
			bad = append(bad, api.FieldError{Field: "partition", Detail: detail})
		}
	}

	return token, o, bad
}

// parsePartition parses a partition such as 1/3. It reports false if the text is malformed, or if there are more
// partitions than shards.
func parsePartition(text string, shards int) (feed.Partition, bool) {
	first, second, _ := strings.Cut(text, "/")
	index, indexErr := strconv.ParseUint(first, 10, 16)
	of, ofErr := strconv.ParseUint(second, 10, 16)
	valid := indexErr == nil && ofErr == nil && index < of && int(of) <= shards

	return feed.Partition{Index: int(index), Of: int(of)}, valid
}
