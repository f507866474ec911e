package importer

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"tandem/cli/internal/command"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/systems"
	"tandem/client/httpapi"
	"tandem/wire/api"
)

// Auth0 exports a database account that is linked to another one only among that one's identities, but its hash under
// its own id.
const (
	linkedFilter = `attributes.identities.provider:"auth0" AND NOT starts_with(attributes.user_id,"auth0|")`
	linkedPage   = 1000

	unknownAccount = "no user has the account %.60q; import that user first; if it is linked to another account, " +
		"that one needs its identities, and no other password"
)

// readLinks returns the ids of the stored users to which a database account is linked, by that account's id. If it
// fails, the hashes of such accounts are rejected, so the import can go on.
func readLinks(ctx context.Context, flags httpapi.Flags, note func(string)) map[string]string {
	links := map[string]string{}
	query := url.Values{"filter": {linkedFilter}, "limit": {strconv.Itoa(linkedPage)}}

	gateway, err := httpapi.NewBulk(flags, command.RequestTimeout+api.ScanTimeout) // a scan sends nothing until it ends
	gateway = httpapi.WithPrivate(httpapi.WithContext(ctx, gateway))

	for more := true; more && err == nil; {
		var users []api.User
		var next string
		users, next, err = httpapi.ReadUsers(gateway, query)
		for _, user := range users {
			if account := linkedAccount(user); account != "" {
				links[account] = user.ID
			}
		}

		more = next != ""
		query.Set("after", next)
	}
	if err != nil {
		note(fmt.Sprintf("cannot look for linked accounts, so repeat the import if it rejects hashes: %v", err))
	}

	return links
}

// linkedAccount returns the id of a user's only database account, unless that is its main account, which comes first.
func linkedAccount(user api.User) string {
	var identities []jsontext.Value
	_ = json.Unmarshal(members.At(user.Attributes, "identities"), &identities) // anything else has none

	isDatabase := func(identity jsontext.Value) bool { return members.Text(members.At(identity, "provider")) == "auth0" }
	i := slices.IndexFunc(identities, isDatabase)
	if i < 1 || slices.ContainsFunc(identities[i+1:], isDatabase) {
		return ""
	}

	return "auth0|" + members.Text(members.At(identities[i], "user_id"))
}

// fillsPassword reports whether a line has a hash that only a user without a password gets. Any other user may have
// chosen a new one since the export.
func fillsPassword(user *fileUser, flags Flags) bool {
	return user.HashOf != "" && !overwrites(flags.OnConflict)
}

// keepGoodHash returns a line's account with the stored hash, if only that is well-formed.
func keepGoodHash(line *fileLine, stored, given api.User) api.User {
	if !line.HasBadHash {
		return given
	}

	old, all := members.At(stored.Attributes, systems.PasswordKey), members.Of(given.Attributes)
	if i := members.Index(all, systems.PasswordKey); i >= 0 && systems.IsWellFormed(members.Text(old)) {
		all[i].Value = old
		given.Attributes = members.Object(all)
		line.warning = "user " + line.ID + " keeps its password, because the hash in the file is not well-formed"
	}

	return given
}
