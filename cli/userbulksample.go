package cli

import (
	"cmp"
	"encoding/json/jsontext"
	"slices"
	"strings"

	"tandem/cli/internal/filtercheck"
	"tandem/client/httpapi"
	"tandem/shard/attributes"
	"tandem/wire/api"
)

// sampleColumns returns the usual columns, and those that a filter or a change names.
func sampleColumns(conditions []api.Condition, change httpapi.Fields, times bool) []api.Column {
	var named []api.Column
	for _, c := range conditions {
		named = append(named, c.Column)
	}
	for _, key := range changedKeys(change) {
		named = append(named, api.Column{Name: api.AttributePrefix + key, Keys: []string{key}})
	}
	named = append(named, editedColumns(change)...)

	columns := userColumns("", times, false)
	for _, column := range named {
		isSame := func(other api.Column) bool {
			return slices.Equal(other.Keys, column.Keys) && (column.Keys != nil || other.Name == column.Name)
		}
		if column.Name != "" && !slices.ContainsFunc(columns, isSame) {
			columns = append(columns, column)
		}
	}

	return columns
}

// changedKeys returns the top-level attributes that a change sets or removes by name.
func changedKeys(change httpapi.Fields) (keys []string) {
	for rest := string(change.Attributes); attributes.HasMember(rest); {
		name, afterName := attributes.Next(rest)
		key, _ := jsontext.AppendUnquote(nil, name) // the flag was validated
		keys = append(keys, string(key))
		_, rest = attributes.Next(afterName)
	}

	return keys
}

func isPrivateColumn(column api.Column, private []string) bool {
	return len(column.Keys) > 0 && slices.Contains(private, column.Keys[0])
}

// shownAttributes returns the public attributes that the columns name. Any other might be an unmarked secret.
func shownAttributes(all jsontext.Value, columns []api.Column, private []string) jsontext.Value {
	paths := attributes.Paths{}
	for _, column := range columns {
		if column.Name == "attributes" {
			paths = nil
			break
		}
		if len(column.Keys) > 0 {
			quoted, _ := jsontext.AppendQuote(nil, column.Keys[0]) // it is valid UTF-8
			paths[string(quoted[1:len(quoted)-1])] = nil
		}
	}

	return append(jsontext.Value(nil), attributes.AppendSelected(nil, "", string(all), paths, private)...)
}

// sampleTable shows users with their values before and after a change.
func sampleTable(users []api.User, job *bulkJob) string {
	rows := [][]string{columnTitles(job.columns)}
	for _, user := range users {
		updated, _ := applyChange(user, job)

		var row []string
		for _, column := range job.columns {
			cell, after := userCell(&user, column), userCell(&updated, column)
			if len(column.Keys) > 0 {
				cell, after = attributeCell(&user, column), attributeCell(&updated, column)
			}
			if isPrivateColumn(column, job.private) {
				cell = "(private)"
			} else if after != cell {
				cell += " -> " + after
			}
			row = append(row, printable(cell))
		}
		rows = append(rows, row)
	}

	return alignRows(rows, columnWidths(nil, rows))
}

// attributeCell shows an attribute as JSON, because its type decides what a filter selects.
func attributeCell(user *api.User, column api.Column) string {
	values := filtercheck.ValuesAt(string(user.Attributes), column.Keys, false)

	return cmp.Or(strings.Join(values, ""), "-")
}
