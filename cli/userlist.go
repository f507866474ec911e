package cli

import (
	"errors"
	"io"
	"math"
	"net/url"
	"strconv"

	"github.com/alecthomas/kong"

	"tandem/cli/userfile"
	"tandem/client/httpapi"
	"tandem/gateway/api"
)

// listFlags are the flags of "tandem user list".
type listFlags struct {
	IDs        []userID `arg:"" name:"id" optional:"" help:"List only these users, in this order. Missing ones are omitted."`
	Limit      *decimal `help:"Stop after this many users. The default is to list all." placeholder:"N" env:"-"`
	Offset     decimal  `help:"Skip this many users." placeholder:"N" env:"-"`
	Attributes bool     `help:"Add a column with the attributes to the table. JSON always has them." env:"-"`
	searchFlags
}

// maxNamed is the API's limit on the ids in one request.
const maxNamed = 100

// Help returns the details that kong prints for the command.
func (listFlags) Help() string {
	return "Prints users as they arrive, in the cluster's order. The result is not a point-in-time snapshot."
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
		return errors.New("--offset cannot be combined with --search, --where or a filter by time")
	}

	return flags.searchFlags.Validate(parsed)
}

// Run runs "tandem user list". After a failure it leaves the JSON array unclosed, so that no parser mistakes the output
// for a complete list.
func (flags listFlags) Run(std streams, user *userCommands, gateway httpapi.Client) error {
	var widths []int
	listed := 0

	for at := startOfList(flags); at.left > 0; {
		users, next, err := httpapi.ReadUsers(gateway, pageQuery(flags.searchFlags, at))
		if err != nil {
			return requestFailure(err)
		}
		at = advance(at, users, next)
		if len(users) == 0 && at.left > 0 { // a search goes on; the header waits for the widths of the first users
			continue
		}

		page := ""
		if user.Output == "json" {
			page = string(userfile.ArrayPage(encodeUsers(users), listed, at.left <= 0))
		} else {
			rows := userRows(users, userColumns{times: user.Meta, attributes: flags.Attributes}, widths == nil)
			widths = columnWidths(widths, rows)
			page = alignRows(rows, widths)
		}
		if _, err = io.WriteString(std.out, page); err != nil {
			return err
		}
		listed += len(users)
	}

	return nil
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
func pageQuery(filter searchFlags, at listPosition) url.Values {
	query := searchQuery(filter)
	limit := strconv.FormatInt(min(at.left, maxPageUsers), 10)

	switch {
	case len(at.ids) > 0:
		for _, id := range at.ids[:min(len(at.ids), maxNamed)] {
			query.Add("id", string(id))
		}
	case at.offset > 0:
		query.Set("offset", strconv.FormatInt(at.offset, 10))
		query.Set("limit", limit)
	default:
		query.Set("after", at.cursor)
		query.Set("limit", limit)
	}

	return query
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
