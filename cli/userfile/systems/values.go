package systems

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"
	"strconv"
	"strings"

	"tandem/cli/userfile/members"
)

// Lift replaces the member that system.Lift names with its content: an object, or a list of names and values.
func Lift(system System, record []members.Member) (lifted []members.Member, isLifted bool) {
	i := members.Index(record, system.Lift)
	if i < 0 || system.Lift == "" {
		return record, false
	}

	var inner []members.Member
	if value := record[i].Value; value.Kind() == '{' {
		inner = members.Of(value)
	} else if json.Unmarshal(value, &inner) != nil {
		return record, false
	}
	inner = slices.DeleteFunc(inner, func(member members.Member) bool { return member.Value == nil })

	return slices.Replace(record, i, i+1, inner...), true
}

// Typed returns a member's value with the type that it has in the system.
func Typed(system System, member members.Member) jsontext.Value {
	switch {
	case slices.Contains(system.Booleans, member.Name):
		text := strings.TrimSuffix(members.Text(member.Value), ".0")
		if truth, err := strconv.ParseBool(text); err == nil {
			return strconv.AppendBool(nil, truth)
		}
	case member.Value.Kind() == '"' && slices.Contains(system.JSON, member.Name):
		if inner := jsontext.Value(members.Text(member.Value)); inner.IsValid() {
			return inner
		}
	}

	return member.Value
}

// ZeroTime is how systems that are written in Go export a time that is not set.
const ZeroTime = "0001-01-01T00:00:00Z"

// placeholders stand for an absent or withheld value.
var placeholders = []string{"", "0", "null", "nil", "none", "nan", "n/a", "undefined", `\N`, "redacted", "hidden",
	ZeroTime}

// IsPlaceholder reports whether a text is no real email, time or hash. It must not judge names.
func IsPlaceholder(text string) bool {
	// Firebase withholds a hash as REDACTED in base64, and its emulator writes the password itself.
	isFirebases := strings.HasPrefix(text, "UkVEQUNURUQ") || strings.HasPrefix(text, "fakeHash:")
	isKeycloaks := strings.HasPrefix(text, "service-account-") && strings.HasSuffix(text, "@placeholder.org")
	text = strings.Trim(text, "*.…<>[]() ")

	return isFirebases || isKeycloaks || slices.ContainsFunc(placeholders, func(word string) bool {
		return len(word) == len(text) && strings.EqualFold(word, text)
	})
}

// PrimaryEmail returns the main one of an account's addresses. Clerk's exports join them with bars, and its API lists
// them as objects.
func PrimaryEmail(addresses jsontext.Value, record []members.Member) jsontext.Value {
	var list []jsontext.Value
	if addresses.Kind() != '[' || json.Unmarshal(addresses, &list) != nil {
		first, _, _ := strings.Cut(members.Text(addresses), "|")
		return members.Quote(first)
	}

	primary := members.Index(record, "primary_email_address_id")
	for _, address := range list {
		if address.Kind() == '"' {
			return address
		}
		if primary < 0 || slices.Equal(members.At(address, "id"), record[primary].Value) {
			return members.At(address, "email_address")
		}
	}

	return nil
}
