package importer

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/google/uuid"

	"tandem/cli/internal/bulk"
	"tandem/cli/internal/lookup"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/systems"
	"tandem/client/httpapi"
	"tandem/shard"
)

// With --match, a line takes the id of the user that has its value, and is then imported like any other. Lines with one
// value are in different batches, which run in order, so that a later line finds the user that an earlier one created.

// maxRecentValues bounds the memory for warnings about repeated values.
const maxRecentValues = 100_000

// lineMatch is what a line is matched by.
type lineMatch struct {
	lookup.Value
	isRepeat bool // a recent line has the value too
	isFound  bool // the line has taken the id of a stored user
}

// openMatch returns the field by which an import looks users up, if any. Without --match, that is the email if it gives
// the lines their ids and users are expected, because those that were created otherwise would get duplicates.
func openMatch(gateway httpapi.Client, flags Flags) (lookup.Field, error) {
	if flags.Match != "" && flags.From != "" && overwrites(flags.OnConflict) {
		return lookup.Field{}, errors.New("with --from, expected --on-conflict skip or fail; otherwise an account with " +
			"somebody else's unconfirmed address would set that user's password")
	}
	if flags.Match != "" {
		return lookup.Open(gateway, flags.Match)
	}

	mapping, _ := fields.ParseMapping(flags.Map, systems.Choose(flags.From, nil)) // the file's reader reports an error
	id := strings.ToLower(mapping[fields.ID])
	isEmail := strings.Contains(id, "mail") || (id != "" && strings.EqualFold(id, mapping[fields.Email]))
	expectsUsers := flags.OnConflict != conflictFail
	isOffline := flags.DryRun && flags.OnConflict != conflictMerge
	if !isEmail || !expectsUsers || isOffline {
		return lookup.Field{}, nil
	}

	field, _ := lookup.Open(gateway, shard.EmailField) // the senders report a gateway's failure
	return field, nil
}

// prepareMatch gives a line its value, or rejects it. recent has the numbers of earlier lines, by a hash of the value.
func prepareMatch(line *fileLine, flags Flags, recent map[uint64]int) {
	if line.State == bulk.Rejected || line.Change.Base != "" { // an exported row knows its user
		return
	}

	field := flags.matchField
	value, problem := lookup.ValueOf(field, userOf(line)), ""
	switch {
	case value.Key == "" && field.Name == shard.EmailField:
		problem = "it has no email to match"
	case value.Key == "" && flags.Attributes:
		problem = "it has no string in " + field.Name + " to match; the column's title must have the same case"
	case value.Key == "":
		problem = "it has no string in " + field.Name + " to match; --attributes reads other columns as attributes"
	case len(members.Quote(value.Text)) > lookup.MaxValueBytes:
		problem = "its " + field.Name + " is too long to match"
	case field.PerGroup && line.LacksGroup:
		problem = "it has no group, and " + field.Name + " is unique only within one; " + fields.GroupAdvice
	default:
		line.match.Value = value
	}
	if flags.Match == "" {
		return
	}
	if problem != "" {
		reject(line, http.StatusUnprocessableEntity, problem)
		return
	}

	hash := xxhash.Sum64String(value.Key)
	if earlier, found := recent[hash]; found {
		line.match.isRepeat = true
		line.warning = fmt.Sprintf("it has the %s of line %d, so both are one user", field.Name, earlier)
	}
	if len(recent) == maxRecentValues {
		clear(recent)
	}
	recent[hash] = line.Line
}

// matchLines looks up the users that have the values of a batch's lines.
func matchLines(gateway httpapi.Client, batch lineBatch, flags Flags) error {
	onlyChecks := flags.Match == ""
	if onlyChecks && flags.matchField.Scans && batch.number > 0 {
		return nil // scans for a whole large file could take hours that nobody has asked for
	}

	var ids []string
	for i := range batch.lines {
		if line := &batch.lines[i]; line.match.Key != "" && shard.CheckID(line.ID) == nil {
			ids = append(ids, line.ID)
		}
	}
	stored, err := readStored(gateway, ids)
	if err != nil {
		return err
	}

	var open []*fileLine
	var values []lookup.Value
	for i := range batch.lines {
		line := &batch.lines[i]
		if _, exists := stored[line.ID]; line.match.Key != "" && !(onlyChecks && exists) {
			open, values = append(open, line), append(values, line.match.Value)
		}
	}
	holders, err := lookup.Holders(flags.matchField, values)
	if err != nil && !onlyChecks { // a check must not stop an import whose gateway cannot filter, or not in time
		return err
	}

	for _, line := range open {
		_, isIDTaken := stored[line.ID]
		switch found := holders[line.match.Key]; {
		case len(found) == 0 && onlyChecks:
			continue
		case len(found) == 0:
			planUnmatched(line, isIDTaken, flags)
		case onlyChecks:
			reject(line, http.StatusPreconditionFailed, "user "+found[0].ID+" has its email, and would get a "+
				"duplicate; use --match email instead of --map id")
		case len(found) > 1:
			reject(line, http.StatusPreconditionFailed, fmt.Sprintf("several users have its %s, such as %s and %s; "+
				"import it with the right id, and without --match", flags.Match, found[0].ID, found[1].ID))
		default:
			planMatched(line, found[0], flags)
		}
	}

	return nil
}

// planUnmatched lets a line create its user, unless that is probably not what was meant.
func planUnmatched(line *fileLine, isIDTaken bool, flags Flags) {
	start, text := "no user has its "+flags.Match, line.match.Text

	switch {
	case strings.TrimSpace(text) != text:
		reject(line, http.StatusNotFound, start+", which has spaces around it")
	case flags.Match == shard.EmailField && !strings.Contains(text, "@"): // all lines with "n/a" would become one user
		reject(line, http.StatusNotFound, start+", which is not an address")
	case line.OnlyChanges:
		reject(line, http.StatusNotFound, start+", and a new user needs a name, an email and a group")
	case isIDTaken && line.IsDerived: // by a user that had the value before
		line.ID = uuid.NewString()
		line.Text = withID(line.Text, line.ID)
	case isIDTaken:
		reject(line, http.StatusPreconditionFailed, start+", but one has its id; omit --match if they are one person, "+
			"and use --map id= if not")
	case flags.DryRun && line.match.isRepeat:
		previewConflict(line, flags)
	}
}

// planMatched makes a line one about a stored user, which keeps its spelling of the value.
func planMatched(line *fileLine, holder lookup.Holder, flags Flags) {
	line.ID, line.match.isFound = holder.ID, true
	line.Text = members.With(line.Text, fields.Names[fields.ID], members.Quote(holder.ID))

	name, key, isAttribute := strings.Cut(flags.Match, ".")
	value := members.Quote(holder.Text)
	if isAttribute {
		value = members.With(members.At(line.Text, name), key, value)
	}
	line.Text = members.With(line.Text, name, value)

	if line.merges {
		line.State = bulk.Unread
	} else if flags.DryRun {
		previewConflict(line, flags)
	}
}

// previewConflict gives a line of a dry run the state that it would get because its user exists.
func previewConflict(line *fileLine, flags Flags) {
	line.State = bulk.Changed
	if !overwrites(flags.OnConflict) {
		line.State, line.Reason = bulk.Exists, "a user already has its "+flags.Match
	}
}
