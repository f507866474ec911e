// Package constraint explains the outcome of a unique constraint's check: which users share which values.
package constraint

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"tandem/cli/internal/bulk"
	"tandem/cli/uniques"
	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/wire/api"
)

// Result is the outcome of a constraint's check, as "tandem index create --unique" prints it.
type Result struct {
	api.ConstraintStatus
	Shared     []uniques.Shared `json:"shared"`
	NotStrings []string         `json:"notStrings"` // the ids of the users whose attribute is not allowed
}

// Explain groups the conflicts of a check by value. The nodes report no values, and the ids suffice if a read
// fails. The client must not read private attributes.
func Explain(gateway httpapi.Client, status api.ConstraintStatus) Result {
	groups, notStrings := api.GroupConflicts(status.Field, status.Examples)

	var users []api.User
	for ids := range slices.Chunk(slices.Concat(groups...), bulk.MaxLookup) {
		page, _, _ := httpapi.ReadUsers(gateway, url.Values{"id": ids})
		users = append(users, page...)
	}

	return Result{status, uniques.SharedValues(status.Field, groups, users), append([]string{}, notStrings...)}
}

// Describe returns the lines that show the outcome of a check.
func Describe(r Result) string {
	if r.State == api.ConstraintVerified {
		who := "users"
		if shard.HasOption(r.Field, shard.PerGroup) {
			who = "users of a group"
		}
		return fmt.Sprintf("The unique constraint on %s is verified: no two %s have the same value.\n", r.Field, who)
	}

	field, value := shard.FieldOf(r.Field), r.Field
	allowed := "a string"
	if shard.HasOption(r.Field, shard.Each) {
		value, allowed = "element of "+field, fmt.Sprintf("a string or an array of at most %d strings", shard.MaxElements)
	}

	var text strings.Builder
	if len(r.Shared) > 0 {
		fmt.Fprintf(&text, "Users that have the same %s:\n", value)
	}
	for _, s := range r.Shared {
		label := ""
		if s.Value != "" {
			label = strconv.Quote(s.Value) + ": "
		}
		fmt.Fprintf(&text, "  %s%s\n", label, strings.Join(s.IDs, " "))
	}

	if len(r.NotStrings) > 0 {
		fmt.Fprintf(&text, "Users whose %s is not %s:\n  %s\n", field, allowed, strings.Join(r.NotStrings, "\n  "))
	}
	if r.Conflicts > uint64(len(r.Examples)) {
		fmt.Fprintf(&text, "These are %d of %d conflicts; the next check lists more.\n", len(r.Examples), r.Conflicts)
	}
	if len(r.NotStrings) > 0 && !shard.HasOption(r.Field, shard.Each) {
		text.WriteString("If these are arrays, create the constraint with --each.\n")
	}

	return text.String()
}
