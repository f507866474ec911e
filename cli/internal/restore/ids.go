package restore

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"tandem/cli/backup"
	"tandem/cli/internal/command"
	"tandem/internal/shell"
	"tandem/internal/textfile"
	"tandem/shard"
	"tandem/wire/api"
)

// selectedFields parses --fields. It returns nil if the flag is not given.
func selectedFields(flags Flags) (*api.Include, error) {
	if len(flags.Fields) == 0 {
		return nil, nil
	}

	fields, bad := api.ParseFields(strings.Join(flags.Fields, ","))
	switch {
	case len(bad) > 0:
		const readable, restorable = "id, name, email, group, meta, created, updated", "name, email, group"
		return nil, errors.New("--fields: " + strings.Replace(bad[0].Detail, readable, restorable, 1))
	case fields.Meta || fields.Omit&api.HasID == 0:
		return nil, errors.New("--fields: only name, email, group and attributes can be restored by themselves")
	}

	return &fields, nil
}

// namedPaths has the paths of --fields by their spelling, each parsed by itself.
type namedPaths map[string]api.Include

func pathsOf(flags Flags) namedPaths {
	paths := namedPaths{}
	for _, column := range api.ColumnsOf(strings.Join(flags.Fields, ",")) {
		if fields, _ := api.ParseFields(column.Name); len(column.Keys) > 0 {
			paths[column.Name] = fields
		}
	}

	return paths
}

// dropFound deletes the paths at which a user has a value.
func dropFound(paths namedPaths, user api.User) {
	maps.DeleteFunc(paths, func(_ string, path api.Include) bool { return backup.HasPath(user, path) })
}

// selectedIDs returns the ids of --id and --ids-from, sorted and without repeats, or nil if neither flag is given. A
// flag that names nobody is an error: it may be an unset variable or a failed query, and must not select everyone.
func selectedIDs(flags Flags, stdin io.Reader) ([]string, error) {
	var ids []string

	for _, list := range flags.ID {
		for text := range strings.SplitSeq(list, ",") {
			id := strings.TrimSpace(text)
			if err := command.CheckID(id); err != nil {
				return nil, fmt.Errorf("--id %.80q: %w", text, err)
			}
			ids = append(ids, id)
		}
	}

	for _, path := range flags.IDsFrom {
		listed, err := readIDs(path, stdin)
		if err == nil && len(listed) == 0 {
			err = errors.New("the file names no user, so nothing was done")
		}
		if err != nil {
			return nil, fmt.Errorf("--ids-from %q: %w", path, err)
		}
		ids = append(ids, listed...)
	}
	slices.Sort(ids)

	return slices.Compact(ids), nil
}

// exceptedIDs is like selectedIDs, for --except-ids-from. Such a list may be empty, so it only reports the number.
func exceptedIDs(flags Flags, std command.Streams) (ids []string, _ error) {
	for _, path := range flags.ExceptIDsFrom {
		listed, err := readIDs(path, std.In)
		if err != nil {
			return nil, fmt.Errorf("--except-ids-from %q: %w", path, err)
		}
		fmt.Fprintf(std.Log, "leaving out the %s in %q\n", shard.Quantity(len(listed), "id"), path)
		ids = append(ids, listed...)
	}
	slices.Sort(ids)

	return slices.Compact(ids), nil
}

// exceptFlags returns the flags without which a suggested command would write the excepted users.
func exceptFlags(flags Flags) (text string) {
	for _, path := range flags.ExceptIDsFrom {
		text += " --except-ids-from " + shell.Quote(path)
	}

	return text
}

// readIDs returns the ids in a file with one to a line. It skips blank lines and comments, and removes the quotes and
// the empty columns that spreadsheets and jq add. None of those characters can be part of an id.
func readIDs(path string, stdin io.Reader) (ids []string, err error) {
	var text []byte
	if path == "-" { // opening /dev/stdin would read a redirected file from its start again
		text, err = textfile.ReadFrom(stdin, "standard input")
	} else {
		text, err = textfile.Read(path)
	}
	if err != nil {
		return nil, err
	}

	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		line = strings.Trim(strings.TrimSpace(line), "\"',; \t")
		if line == "" || line[0] == '#' {
			continue
		}

		if err := command.CheckID(line); err != nil {
			return nil, fmt.Errorf("line %d: expected one id, found %.80q: %w", number, line, err)
		}
		ids = append(ids, line)
	}

	return ids, nil
}
