package importer

import (
	"context"
	"fmt"
	"net/http"

	"tandem/cli/internal/bulk"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/merge"
	"tandem/client/httpapi"
	"tandem/wire/api"
)

// isEmptyCluster reports whether a cluster is known to have no users. The senders report a gateway's failure.
func isEmptyCluster(ctx context.Context, gateway httpapi.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, bulk.QuickRequest)
	defer cancel()

	count, err := httpapi.CountUsers(httpapi.WithContext(ctx, gateway), nil)
	return err == nil && count == 0
}

// identify compares the lines that have no id of their own with the stored users that they may stand for. A line that
// an earlier release has imported keeps the id that it got then.
func identify(gateway httpapi.Client, lines []fileLine, flags Flags) error {
	expectsUsers := flags.OnConflict != conflictFail

	var open []*fileLine
	var ids []string
	for i := range lines {
		if line := &lines[i]; line.mayBeKnown && (line.State == bulk.Pending || line.State == bulk.Unread) {
			open, ids = append(open, line), append(ids, line.FormerID)
			if line.IsDerived && expectsUsers {
				ids = append(ids, line.ID)
			}
		}
	}

	stored, err := readStored(gateway, ids)
	if err != nil {
		return err
	}

	for _, line := range open {
		if user, found := stored[line.FormerID]; found && merge.IsFormerSelf(user, userOf(line)) {
			line.Text, line.ID = withID(line.Text, user.ID), user.ID
		}

		isCertain := line.ID == line.FormerID && line.Change.Fields[fields.Group] // that id covers the line's own group
		if line.IsDerived && expectsUsers && !isCertain {
			doubtIdentity(line, stored, flags)
		}
	}

	return nil
}

// withID returns a user with another id.
func withID(user []byte, id string) []byte {
	return members.With(user, fields.Names[fields.ID], members.Quote(id))
}

// doubtIdentity rejects a line, or warns about it, if its derived id may make one person two, or two people one.
func doubtIdentity(line *fileLine, stored map[string]api.User, flags Flags) {
	const unmatched = "it has no id and matches no user, so it is a new person, or one who has another id"
	user, exists := stored[line.ID]

	switch {
	case !exists && flags.OnConflict == conflictMerge:
		reject(line, http.StatusNotFound, unmatched+"; add that id, or use --match email")
	case !exists:
		line.warning = unmatched + " and who now has two users; --match email finds users by their emails"
	case !line.LacksGroup && userOf(line).Group != user.Group:
		doubt := fmt.Sprintf("it has no id, and user %s is like it but in group %d; give it that id if they are one "+
			"person, and a new one if not", user.ID, user.Group)
		switch {
		case flags.OnConflict == conflictSkip:
			line.warning = "skipped, because " + doubt
		case flags.OnConflict == conflictReplace && !line.Change.Fields[fields.Group]: // scripts move users with --group
			line.warning = fmt.Sprintf("it has no id, and replaces user %s of group %d, who is like it", user.ID, user.Group)
		default:
			reject(line, http.StatusPreconditionFailed, doubt)
		}
	}
}
