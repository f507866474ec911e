package api

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"strconv"
	"time"

	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/wire"
)

// FeedPath is the route of the change feed.
const FeedPath = "/api/user/changes"

// IsFeedPath reports whether a decoded path is that of the change feed.
func IsFeedPath(path string) bool { return path == FeedPath || path == FeedPath+"/" }

// The response headers of the change feed.
const (
	ShardsHeader      = "Tandem-Shards"      // the cluster's number of shards
	IncarnationHeader = "Tandem-Incarnation" // the cluster's permanent id, as a UUID
)

// The kinds of line in the change feed.
const (
	OpCopy       = "copy"       // a user from the full copy of a shard, which precedes the shard's writes
	OpCreate     = "create"     // a committed write
	OpUpdate     = "update"     // a committed write, with the whole user after it
	OpDelete     = "delete"     // a committed write, with only the user's id
	OpReset      = "reset"      // the consumer must discard this shard's users; a new copy follows
	OpCheckpoint = "checkpoint" // carries a token that resumes the feed after this line
	OpError      = "error"      // the last line of a feed that cannot continue

	// OpPrivate names the private attributes. It is the first line if there are any, and comes again when they change.
	OpPrivate = "private"
)

// MaxFeedLineBytes limits a line of the feed. It fits the largest user, even if every byte is escaped.
const MaxFeedLineBytes = MaxBodyBytes

// feedTime is the format of times in the feed.
const feedTime = wire.TimeFormat

// FeedLine is a decoded line of the change feed. Op says which fields are set. The gateway writes lines with the Append
// functions instead.
type FeedLine struct {
	Op    string `json:"op"`
	Shard int    `json:"shard"`
	Epoch uint64 `json:"epoch"`
	LSN   uint64 `json:"lsn"`
	User  User   `json:"user"`
	Meta         // of User, except after a delete

	// Erased marks a delete that is an erasure. The user may have been deleted earlier, or never have existed.
	Erased bool `json:"erased"`

	// For a write, Time is from the leader's clock, and may go backwards. For a checkpoint, it is the gateway's clock
	// when it began its latest round of queries to the nodes. If CaughtUp is set, every write that was acknowledged
	// before that time has been delivered.
	Time time.Time `json:"time"`

	Token       string `json:"token"`
	Complete    bool   `json:"complete"`    // no shard is still being copied
	CaughtUp    bool   `json:"caught_up"`   // Complete is set, and every shard has reported that it has no more events
	Copying     []int  `json:"copying"`     // the shards whose copy is not complete
	Unavailable []int  `json:"unavailable"` // the shards that were skipped, because no replica responded
	Current     []int  `json:"current"`     // without CaughtUp: the shards for which it holds nevertheless

	Keys     []string `json:"keys"`     // of the private attributes
	Included bool     `json:"included"` // the following users have them

	Problem FeedProblem `json:"problem"`
}

// FeedProblem is why a feed ended. Status is 410 if the next writes are no longer available (a gap), and 503 if
// resuming may succeed.
type FeedProblem struct {
	Status int    `json:"status"`
	Detail string `json:"detail"`
	Code   string `json:"code"`
}

// DecodeFeedLine decodes one line of the feed. The result shares no memory with the line. Unknown fields and kinds of
// line are not errors, since a later release may add some.
func DecodeFeedLine(text []byte) (FeedLine, error) {
	// Attributes with a \u escape take the slow path, which restores their stored form.
	if line, ok := scanUserLine(text); ok && !bytes.Contains(line.User.Attributes, []byte(`\u`)) {
		return line, nil
	}

	var line FeedLine
	if err := json.Unmarshal(text, &line); err != nil {
		return FeedLine{}, fmt.Errorf("malformed line in the feed: %w", err)
	}
	if line.Op == "" {
		return FeedLine{}, fmt.Errorf("malformed line in the feed: no op in %.80q", text)
	}

	// The feed escapes line separators. Attributes are compared and hashed as text, so they need their stored form back.
	if line.User.Attributes != nil {
		line.User.Attributes, _ = jsontext.AppendFormat(nil, line.User.Attributes) // they were just decoded
	}

	return line, nil
}

// AppendFeedUser appends a copy, create, update or delete line. wall is the time of the write, in ms since 1970; a copy
// line has no time. The user always has its id. For example:
//
//	{"op":"delete","shard":3,"epoch":1,"lsn":42,"time":"2026-01-31T09:30:00.000Z","user":{"id":"ada"}}
func AppendFeedUser(b []byte, op string, shard int, r *shard.Record, wall int64, include Include) []byte {
	b = append(append(b, `{"op":"`...), op...)
	b = strconv.AppendInt(append(b, `","shard":`...), int64(shard), 10)
	b = strconv.AppendUint(append(b, `,"epoch":`...), r.Epoch, 10)
	b = strconv.AppendUint(append(b, `,"lsn":`...), r.LSN, 10)
	if op != OpCopy {
		b = time.UnixMilli(wall).UTC().AppendFormat(append(b, `,"time":"`...), feedTime)
		b = append(b, '"')
	}

	b = append(b, `,"user":`...)
	if op == OpDelete {
		b, _ = jsontext.AppendQuote(append(b, `{"id":`...), r.ID)
		return append(b, "}}\n"...)
	}

	start := len(b)
	b = attributes.AppendSelected(appendFields(b, r, include.Omit&^HasID), attributesName, r.Attributes, include.Paths,
		include.Hidden)
	b = append(closeObject(b, start), ',')
	return append(appendMeta(b, r, include.TagSuffix), "}\n"...)
}

// MarkErased turns the delete line at the end of b into that of an erasure.
func MarkErased(b []byte) []byte { return append(b[:len(b)-len("}\n")], `,"erased":true}`+"\n"...) }

// AppendFeedReset appends a reset line.
func AppendFeedReset(b []byte, shard int) []byte {
	return fmt.Appendf(b, `{"op":"reset","shard":%d}`+"\n", shard)
}

// AppendFeedCheckpoint appends a checkpoint line. It uses only those fields of line that belong to a checkpoint.
func AppendFeedCheckpoint(b []byte, line FeedLine) []byte {
	b, _ = jsontext.AppendQuote(append(b, `{"op":"checkpoint","token":`...), line.Token)
	b = strconv.AppendBool(append(b, `,"complete":`...), line.Complete)
	b = strconv.AppendBool(append(b, `,"caught_up":`...), line.CaughtUp)
	b = line.Time.UTC().AppendFormat(append(b, `,"time":"`...), feedTime)
	b = append(b, '"')

	for _, list := range [...]struct {
		name   string
		shards []int
	}{{`,"copying":[`, line.Copying}, {`,"unavailable":[`, line.Unavailable}, {`,"current":[`, line.Current}} {
		if len(list.shards) == 0 {
			continue
		}

		b = append(b, list.name...)
		for _, s := range list.shards {
			b = append(strconv.AppendInt(b, int64(s), 10), ',')
		}
		b[len(b)-1] = ']' // instead of the last comma
	}

	return append(b, "}\n"...)
}

// AppendFeedError appends an error line. problem is a result of EncodeProblem.
func AppendFeedError(b, problem []byte) []byte {
	b = append(b, `{"op":"error","problem":`...)
	b = append(b, problem[:len(problem)-1]...) // without its newline

	return append(b, "}\n"...)
}

// AppendFeedPrivate appends the line that names the private attributes, and says whether the users after it have them.
func AppendFeedPrivate(b []byte, keys []string, included bool) []byte {
	line, _ := json.Marshal(struct { // the keys are valid UTF-8
		Op       string   `json:"op"`
		Keys     []string `json:"keys"`
		Included bool     `json:"included"`
	}{OpPrivate, keys, included})

	return append(append(b, line...), '\n')
}
