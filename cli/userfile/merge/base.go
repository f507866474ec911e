package merge

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"regexp"
	"strconv"
	"strings"

	"tandem/cli/userfile/fields"
	"tandem/wire/api"
)

// A base is basePrefix, followed by a checksum of each cell of a row as it was exported. The prefix keeps a spreadsheet
// from taking it for a number.
const (
	basePrefix = "v1-"
	sumLength  = 12
	baseLength = len(basePrefix) + (fields.Attributes+1)*sumLength
)

var basePattern = regexp.MustCompile(`^` + basePrefix + `[0-9a-f]+$`)

// IsBase reports whether a cell is a base.
func IsBase(cell string) bool { return len(cell) == baseLength && basePattern.MatchString(cell) }

// Sums are the checksums of a cell: as it was exported, and as it is.
type Sums struct{ Was, Now uint64 }

// EmptySum is the checksum of an empty cell.
const EmptySum = 0xe3b0c44298fc

// Cells returns a user's cells in a table, by field.
func Cells(user api.User) []string {
	return []string{user.ID, user.Name, user.Email, strconv.FormatInt(user.Group, 10), string(user.Attributes)}
}

// BaseOf returns the cell from which an import learns which other cells were edited.
func BaseOf(user api.User) string {
	base := basePrefix
	for _, cell := range Cells(user) {
		base += checksum(cell)
	}
	return base
}

func checksum(cell string) string {
	sum := sha256.Sum256([]byte(cell))
	return hex.EncodeToString(sum[:sumLength/2])
}

// IsAsExported reports whether the export wrote this cell for a field.
func IsAsExported(base string, field int, cell string) bool {
	return len(base) == baseLength && strings.HasPrefix(base[len(basePrefix)+field*sumLength:], checksum(cell))
}

// IsUntouched reports whether a change is that of an exported row without edits.
func IsUntouched(change Change) bool { return change.Base != "" && change.Fields == fields.Set{} }

// ChangedSince names the fields of a stored user that are neither as they were exported, nor as the row's edits want
// them. Somebody else has changed those, or an earlier import of the file, with an edit that it no longer has.
func ChangedSince(change Change, stored, edited api.User) string {
	if change.Base == "" {
		return ""
	}

	var names []string
	wanted := Cells(edited)
	for field, cell := range Cells(stored) {
		isApplied := change.Fields[field] && cell == wanted[field]
		if !isApplied && !IsAsExported(change.Base, field, cell) {
			names = append(names, fields.Names[field])
		}
	}

	return strings.Join(names, " and ")
}

// Edits returns the change that sets the edited cells of a row. A column that was removed is not edited.
func Edits(row fields.Object) (Change, error) {
	change := Change{Base: row.Base}
	for field, cell := range append(row.Text[:], string(row.Values[fields.Group]), string(row.Values[fields.Attributes])) {
		change.Fields[field] = row.Found[field] && !IsAsExported(row.Base, field, cell)
		if len(row.Base) != baseLength {
			continue
		}

		was, _ := strconv.ParseUint(row.Base[len(basePrefix)+field*sumLength:][:sumLength], 16, 64)
		now := was
		if change.Fields[field] {
			now, _ = strconv.ParseUint(checksum(cell), 16, 64)
		}
		change.Sums = append(change.Sums, Sums{was, now})
	}

	switch {
	case change.Fields[fields.ID] || !row.Found[fields.ID]:
		return change, errors.New("the id and " + fields.BaseTitle + " do not belong together; an id cannot be " +
			"edited, and a new user needs an empty " + fields.BaseTitle)
	case change.Fields[fields.Group] && row.LacksGroup:
		return change, errors.New("group: required")
	case !row.Found[fields.Attributes] && row.Values[fields.Attributes] != nil:
		return change, errors.New("to add attributes from other columns, keep the column attributes")
	}

	return change, nil
}
