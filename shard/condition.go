package shard

import "slices"

// ConditionKind says how a precondition matches users. The zero value means that there is no precondition.
type ConditionKind uint8

// The kinds of precondition.
const (
	AnyVersion ConditionKind = iota + 1 // matches any user that exists
	OneOf                               // matches a user whose version is in Condition.Versions; none if that is empty
)

// Condition matches a user by its version. It represents an If-Match or an If-None-Match header (RFC 9110, sections
// 13.1.1 and 13.1.2).
type Condition struct {
	Kind     ConditionKind
	Versions []Position
}

// Unmet identifies the precondition that failed. The zero value means that none did.
type Unmet uint8

// The preconditions that can fail.
const (
	MatchUnmet  Unmet = iota + 1 // If-Match
	UnlessUnmet                  // If-None-Match
	FilterUnmet                  // Change.If, which Weigh does not evaluate
)

// Weigh evaluates the preconditions If-Match (match) and If-None-Match (unless) against the current record, whose id is
// empty if the user does not exist. It returns the first precondition that fails, in the order of RFC 9110, section
// 13.2.2, or 0 if both hold.
func Weigh(match, unless Condition, current Record) Unmet {
	version := Position{Epoch: current.Epoch, LSN: current.LSN}
	matches := func(c Condition) bool {
		listed := c.Kind == OneOf && slices.Contains(c.Versions, version)
		return current.ID != "" && (c.Kind == AnyVersion || listed)
	}

	if match.Kind != 0 && !matches(match) {
		return MatchUnmet
	}
	if unless.Kind != 0 && matches(unless) {
		return UnlessUnmet
	}

	return 0
}
