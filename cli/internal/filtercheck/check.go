// Package filtercheck finds users that a valid filter selects or misses by accident. A filter's text cannot show that a
// stored value has another type or spelling, so it looks at the users.
package filtercheck

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire/api"
)

// Check is the state of the check of one filter.
type Check []condition

type condition struct {
	api.Condition
	matcher  *search.Matcher
	operands []search.Term // of all conditions that test the same field in the same way
	excluded []string      // the operands that those conditions rule out
	written  []string      // what an update sets the field to
	doubt    Doubt         // the first user that it has selected by accident
}

// Doubt is a likely mistake, with the user that it selects, if any. The reason quotes no stored value, which may be
// private.
type Doubt struct {
	User   api.User `json:"user,omitzero"`
	Reason string   `json:"reason"`
}

// New starts a check. patch is an update's attributes.
func New(conditions []api.Condition, patch string) (check Check) {
	for _, c := range conditions {
		terms := slices.Clone(c.Terms)
		for i := range terms {
			remaining := uint64(len(terms) - i)
			terms[i].Then, terms[i].Else = remaining, min(remaining-1, 1)
		}

		next := condition{Condition: c, matcher: search.NewMatcher(&search.Query{Terms: terms}),
			written: ValuesAt(patch, c.Keys, true)}
		for _, other := range conditions {
			if slices.Equal(other.Keys, c.Keys) && familyOf(other.Terms[0]) == familyOf(c.Terms[0]) {
				next.operands = append(next.operands, other.Terms...)
				next.excluded = append(next.excluded, excludedBy(other)...)
			}
		}
		check = append(check, next)
	}

	return check
}

// excludedBy returns the values that a condition rules out, with != or with NOT.
func excludedBy(c api.Condition) (values []string) {
	for _, term := range c.Terms {
		if familyOf(term) == search.Equality && (term.Op == search.NotEqual) != c.Negated {
			values = append(values, term.Value)
		}
	}

	return values
}

// RecordOf returns a user that was read with its meta, for search.Matches.
func RecordOf(user *api.User) *shard.Record {
	record := api.RecordOf(user)
	record.Created, _ = api.ParseTime(user.Meta.Created) // a gateway has written both
	record.Updated, _ = api.ParseTime(user.Meta.Updated)

	return record
}

// Inspect records a doubt about a match, unless the filter also selects it with every doubtful condition against it.
// findsAnybody asks the cluster about another filter. That can take a scan, so it is called only to settle a doubt.
func Inspect(check Check, user *api.User, findsAnybody func(filter string) bool) {
	record := RecordOf(user)
	holds, reasons := make([]bool, len(check)), make([]string, len(check))
	for i, c := range check {
		holds[i] = search.Matches(c.matcher, record)
		if favoursUser := holds[i] != c.Negated; favoursUser {
			reasons[i] = cmp.Or(doubtCondition(&c, record), doubtExclusion(&c, record, findsAnybody))
		}
	}

	// Single conditions cannot show that a filter tests one element of an array. Then they may reject a match.
	if !selects(check, holds, make([]string, len(check))) || selects(check, holds, reasons) {
		return
	}

	for i, reason := range reasons {
		if reason != "" && check[i].doubt.Reason == "" {
			check[i].doubt = Doubt{*user, reason}
		}
	}
}

// selects follows the conditions, and reverses the result of each that there is a reason to doubt.
func selects(check Check, holds []bool, reasons []string) bool {
	at := 0
	for 0 <= at && at < len(check) {
		if isDoubtful := reasons[at] != ""; holds[at] != isDoubtful {
			at = check[at].Then
		} else {
			at = check[at].Else
		}
	}

	return at >= 0
}

// Result returns a doubt, or nil, once all matches have been inspected.
func Result(check Check) *Doubt {
	for _, c := range check {
		if c.doubt.Reason != "" {
			return &c.doubt
		}
	}

	return nil
}

// wholeAddress matches a term's value that is an email address, but not a deliberate part such as +test@example.org.
var wholeAddress = regexp.MustCompile(`^"[\pL\pN][^@\s]*@[^@\s]+\.\pL+"$`)

// doubtCondition explains why a condition that favours a user probably does so by accident, or returns "".
func doubtCondition(c *condition, user *shard.Record) (reason string) {
	term := c.Terms[0]
	if term.Op == search.Contains && !c.Negated && wholeAddress.MatchString(term.Value) {
		address := strings.Trim(term.Value, `"`)
		if !strings.EqualFold(address, strings.TrimSpace(user.Email)) && !strings.EqualFold(address, user.Name) {
			return fmt.Sprintf("a bare address also finds those that contain it; write email=%s", term.Value)
		}
	}
	comparesAttribute := c.Keys != nil && term.Value != "" && familyOf(term) != search.Measure
	if !comparesAttribute || seeksOtherTypes(c) {
		return ""
	}

	values := ValuesAt(user.Attributes, c.Keys, true)
	if missed := missedSpelling(c, values); missed != "" {
		return fmt.Sprintf("its %s differs from %s only in case or surrounding spaces", c.Name, missed)
	}

	for _, value := range values {
		if isBlank(value) && (c.Negated || familyOf(term) == search.Equality) {
			continue // it is selected for having no value, whatever the type
		}

		// A filter for mixed data has an operand for each type. But that cannot mend the wrong order of two texts.
		operands := c.operands
		if familyOf(term) == search.Ordering && !c.Negated {
			operands = c.Terms
		}
		if mismatch(value, term) == "" {
			return ""
		}
		for _, operand := range operands {
			if !isBlank(operand.Value) && mismatch(value, operand) == "" {
				return ""
			}
		}
		reason = cmp.Or(reason, "its "+c.Name+" "+mismatch(value, term))
	}

	return reason
}

// missedSpelling returns an excluded text that one of the values spells differently, or "". That is no accident if the
// filter names the other spelling too, or if the update corrects it.
func missedSpelling(c *condition, values []string) string {
	for _, value := range values {
		for _, excluded := range c.excluded {
			if !isNamed(c, value) && looksAlike(value, excluded) && !slices.Contains(c.written, excluded) {
				return excluded
			}
		}
	}

	return ""
}

// doubtExclusion explains why a value that a condition rules out was probably meant to spare a user, or returns "".
func doubtExclusion(c *condition, user *shard.Record, findsAnybody func(filter string) bool) string {
	values, holders := ValuesAt(user.Attributes, c.Keys, true), "%s:%s"
	if c.Name == shard.EmailField {
		values, holders = []string{search.Quote(user.Email)}, "%s=%s"
	} else if c.Keys == nil || seeksOtherTypes(c) {
		return ""
	}

	for _, excluded := range excludedBy(c.Condition) {
		for _, value := range values {
			isCorrected := slices.Contains(c.written, excluded)
			switch {
			case isBlank(value), isBlank(excluded):
				continue
			case strings.Trim(value, `"`) == strings.Trim(excluded, `"`) && !isNamed(c, value):
				return "its " + c.Name + " " + mismatch(value, search.Term{Op: search.Equal, Value: excluded})
			case isCorrected || !isTypo(value, excluded) || isNamed(c, value):
				continue
			case !findsAnybody(fmt.Sprintf(holders, c.Name, excluded)):
				return fmt.Sprintf("nobody's %s is %s, but its own is nearly that; check the spelling", c.Name, excluded)
			}
		}
	}

	return ""
}

// isNamed reports whether the filter itself mentions a stored value, and so knows of it.
func isNamed(c *condition, value string) bool {
	return slices.ContainsFunc(c.operands, func(term search.Term) bool { return term.Value == value })
}

// seeksOtherTypes reports whether a filter is meant to find the values that are not booleans.
func seeksOtherTypes(c *condition) bool {
	return slices.Contains(c.excluded, "true") && slices.Contains(c.excluded, "false")
}
