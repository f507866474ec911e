package api

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"

	"tandem/shard"
)

// MaxFilterEmailBytes limits the email that a query may search for, because the Link header repeats it up to four
// times. A deliverable address has at most 254 bytes (RFC 5321).
const MaxFilterEmailBytes = 1024

// ParseFilter parses the parameters email and group, and returns an entry for each invalid one. No entry quotes the
// email, which is personal data.
func ParseFilter(values url.Values) (f shard.Filter, bad []FieldError) {
	if values.Has("email") {
		f.Fields |= shard.HasEmail
		f.Email = values.Get("email")

		switch {
		case f.Email == "":
			bad = append(bad, FieldError{"email", "expected an address; users with an empty email cannot be searched for"})
		case len(f.Email) > MaxFilterEmailBytes:
			detail := fmt.Sprintf("expected at most %d bytes, found %d", MaxFilterEmailBytes, len(f.Email))
			bad = append(bad, FieldError{"email", detail})
		case !utf8.ValidString(f.Email):
			bad = append(bad, FieldError{"email", "expected UTF-8"})
		}
	}

	if values.Has("group") {
		group, err := strconv.ParseInt(values.Get("group"), 10, 64)
		if err != nil {
			bad = append(bad, FieldError{"group", "expected a decimal integer from -2^63 to 2^63-1"})
		}
		f.Fields |= shard.HasGroup
		f.Group = group
	}

	return f, bad
}

// EncodeQuery is like url.Values.Encode, but encodes a space as %20, because a gateway reads + as a literal plus sign.
func EncodeQuery(values url.Values) string { return strings.ReplaceAll(values.Encode(), "+", "%20") }

// filterParameters returns the parameters that select a filter, each followed by an ampersand.
func filterParameters(f shard.Filter) (text string) {
	if f.Fields&shard.HasEmail != 0 {
		text = "email=" + strings.ReplaceAll(url.QueryEscape(f.Email), "+", "%20") + "&"
	}
	if f.Fields&shard.HasGroup != 0 {
		text += "group=" + strconv.FormatInt(f.Group, 10) + "&"
	}

	return text
}
