package cli

import (
	"errors"
	"fmt"
	"io"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"

	"tandem/cli/internal/bulk"
	"tandem/cli/internal/command"
	"tandem/cli/userfile"
	"tandem/client/httpapi"
	"tandem/wire/api"
)

// listFlags are the flags of "tandem user list".
type listFlags struct {
	IDs        []userID  `arg:"" name:"id" optional:"" help:"List only these users, in this order. Missing ones are omitted."`
	Limit      *decimal  `help:"Stop after this many users." placeholder:"N" env:"-"`
	Offset     decimal   `help:"Skip this many users." placeholder:"N" env:"-"`
	Attributes bool      `help:"Add a column with the attributes to the table." env:"-"`
	OrderBy    exactText `help:"Sort by one field, such as name, 'created desc' or attributes.address.city." placeholder:"FIELD" env:"-"`
	Fields     exactText `help:"Show only these fields, such as id,created,attributes.plan." placeholder:"LIST" env:"-"`
	searchFlags
	scanFlags
}

// maxNamed is the API's limit on the ids in one request.
const maxNamed = 100

// Help returns the details that kong prints for the command.
func (listFlags) Help() string {
	return "Prints users as they arrive, in the cluster's order. The result is not a point-in-time snapshot. " +
		"With --order-by, every 1,000 users take a scan unless the field has an index, so give a --limit on a " +
		"large cluster."
}

// Validate rejects a limit or offset that is out of range or combined with ids, and a repeated filter.
func (flags listFlags) Validate(parsed *kong.Context) error {
	switch {
	case flags.Limit != nil && *flags.Limit < 1:
		return errors.New("--limit: expected at least 1")
	case flags.Offset < 0:
		return errors.New("--offset: expected at least 0")
	case len(flags.IDs) > 0 && (flags.Limit != nil || flags.Offset > 0):
		return errors.New("ids cannot be combined with --limit or --offset")
	case len(flags.IDs) > 0 && len(searchQuery(flags.searchFlags)) > 0:
		return errors.New("ids cannot be combined with --email, --group or another filter")
	case flags.Offset > 0 && flags.scans():
		return errors.New("--offset cannot be combined with --filter, --search, --where or a filter by time")
	case flags.OrderBy != "" && (flags.Offset > 0 || len(flags.IDs) > 0):
		return errors.New("--order-by cannot be combined with ids or --offset; quote a direction, as in 'created desc'")
	case flags.Fields != "" && flags.Attributes:
		return errors.New("--attributes cannot be combined with --fields; add attributes to that list")
	}

	if _, bad := api.ParseFields(string(flags.Fields)); flags.Fields != "" && bad != nil {
		return errors.New("--fields: " + bad[0].Detail)
	}
	if err := refuseRepeats(parsed, "order-by", "fields"); err != nil {
		return err
	}

	return flags.searchFlags.Validate(parsed)
}

// Run runs "tandem user list". After a failure it leaves the JSON array unclosed, so that no parser mistakes the output
// for a complete list.
func (flags listFlags) Run(std command.Streams, user *userCommands, gateway httpapi.Client) error {
	var widths []int
	listed := 0
	columns := userColumns(string(flags.Fields), user.Meta, flags.Attributes)
	gateway = showingSources(showingWarnings(gateway, std.Log), std.Log)

	for at := startOfList(flags); at.left > 0; {
		users, next, err := httpapi.ReadUsers(gateway, pageQuery(flags, at))
		if err != nil {
			text := strings.Replace(err.Error(), api.AddPrivate, "add --private", 1)
			return command.Exit(failureCode(err), errors.New(printable(text)))
		}
		at = advance(at, users, next)
		if len(users) == 0 && at.left > 0 { // a search goes on; the header waits for the widths of the first users
			continue
		}

		private, err := privateKeysToList(gateway, user) // an attribute may become private between pages
		if err != nil {
			return err
		}

		page := ""
		if user.Output == "json" {
			texts := encodeUsers(users, columns)
			userfile.AddPrivateKeys(texts, private)
			page = string(userfile.ArrayPage(texts, listed, at.left <= 0))
		} else {
			rows := userRows(users, columns, widths == nil)
			widths = columnWidths(widths, rows)
			page = alignRows(rows, widths)
		}
		if _, err = io.WriteString(std.Out, page); err != nil {
			return err
		}
		listed += len(users)
	}
	if !user.Private {
		noteHiddenColumns(gateway, columns, std.Log)
	}

	return nil
}

// noteHiddenColumns names the columns that are empty because they are private, and not because nobody has a value.
func noteHiddenColumns(gateway httpapi.Client, columns []api.Column, log io.Writer) {
	if !slices.ContainsFunc(columns, func(column api.Column) bool { return len(column.Keys) > 0 }) {
		return
	}

	private, _ := httpapi.PrivateKeys(gateway) // the list is complete without the note
	for _, column := range columns {
		if isPrivateColumn(column, private) {
			fmt.Fprintf(log, "note: %s is private, so its values are hidden; to show them, use --private\n",
				printable(column.Name))
		}
	}
}

// listPosition describes the users that remain to be listed. These are either the ones in ids, or a number of users
// (left) starting at an offset or a cursor.
type listPosition struct {
	ids    []userID
	offset int64
	cursor string
	left   int64
}

func startOfList(flags listFlags) listPosition {
	at := listPosition{ids: flags.IDs, offset: int64(flags.Offset), left: math.MaxInt64}
	if flags.Limit != nil {
		at.left = int64(*flags.Limit)
	}

	return at
}

// pageQuery returns the query for the next page.
func pageQuery(flags listFlags, at listPosition) url.Values {
	query := searchQuery(flags.searchFlags)
	if flags.OrderBy != "" {
		query.Set("order_by", string(flags.OrderBy))
	}
	if flags.Fields != "" {
		query.Set("fields", string(flags.Fields)+",id") // advance needs the id
	}
	limit := strconv.FormatInt(min(at.left, bulk.MaxPageUsers), 10)

	switch {
	case len(at.ids) > 0:
		for _, id := range at.ids[:min(len(at.ids), maxNamed)] {
			query.Add("id", string(id))
		}
		return query // it never scans, and the gateway takes no parameter about that
	case at.offset > 0:
		query.Set("offset", strconv.FormatInt(at.offset, 10))
		query.Set("limit", limit)
	default:
		query.Set("after", at.cursor)
		query.Set("limit", limit)
	}

	return withScanFlags(query, flags.scanFlags)
}

// advance returns the position after a page. Only the first page uses an offset. Later pages use cursors, which
// concurrent writes do not shift.
func advance(at listPosition, users []api.User, cursor string) listPosition {
	left := at.left - int64(len(users))

	switch {
	case len(at.ids) > maxNamed:
		return listPosition{ids: at.ids[maxNamed:], left: left}
	case at.offset > 0 && len(users) > 0:
		return listPosition{cursor: api.EncodeCursor(users[len(users)-1].ID), left: left}
	case cursor != "":
		return listPosition{cursor: cursor, left: left}
	}

	return listPosition{}
}
