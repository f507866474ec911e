package importer

import (
	"cmp"
	"encoding/json/v2"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"tandem/cli/internal/bulk"
	"tandem/cli/internal/lookup"
	"tandem/cli/internal/preview"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/merge"
	"tandem/cli/userfile/systems"
	"tandem/client/httpapi"
	"tandem/shard/attributes"
	"tandem/wire/api"
)

// A merge reads a user, and replaces it only if it would change and still has that ETag. A line that can create its
// user tries that first, so that a first import reads nothing.

// maxMergeRounds is how often a line is merged before it is rejected, because its user keeps changing.
const maxMergeRounds = 10

// maxShortID is the length up to which api.MaxIDs ids fit in a URL; see bulk.MaxLookup.
const maxShortID = 64

const (
	trustAdvice   = "; if you meant that, use --trust-edits"
	anotherPerson = ", and so may be another person; if not, use --trust-ids"
)

// readStored returns those of some users that exist, by id.
func readStored(gateway httpapi.Client, ids []string) (map[string]api.User, error) {
	size := api.MaxIDs
	if slices.ContainsFunc(ids, func(id string) bool { return len(id) > maxShortID }) {
		size = bulk.MaxLookup
	}

	stored := map[string]api.User{}
	for chunk := range slices.Chunk(ids, size) {
		users, _, err := httpapi.ReadUsers(gateway, url.Values{"id": chunk})
		if err != nil {
			return nil, err
		}
		for _, user := range users {
			stored[user.ID] = user
		}
	}

	return stored, nil
}

// userOf returns the user of a line. If that is invalid, validateUser or the gateway rejects it.
func userOf(line *fileLine) (user api.User) {
	_ = json.Unmarshal(line.Text, &user)
	return user
}

// unreadLines returns the lines whose users must be read next: those to be merged, and those that may have met the
// user that an earlier attempt created.
func unreadLines(lines []fileLine, flags Flags) (open []*fileLine) {
	for i := range lines {
		line := &lines[i]
		isDoubted := line.MaybeApplied && flags.OnConflict == conflictFail
		metUser := line.State == bulk.Exists && (line.merges || isDoubted)
		isOutdated := line.State == bulk.Unmet && line.merges
		if line.State == bulk.Unread || metUser || isOutdated {
			open = append(open, line)
		}
	}

	return open
}

// planMerges reads the users of lines, and gives each line its write or its final state. The writes must be sent with
// the client that it returns: a replace may remove private attributes only if they were read.
func planMerges(gateway httpapi.Client, lines []*fileLine, flags Flags) (httpapi.Client, error) {
	private, err := httpapi.PrivateKeys(gateway)
	if err != nil {
		return gateway, err
	}

	ids, users := make([]string, len(lines)), make([]api.User, len(lines))
	isPrivate := func(key string) bool { return slices.Contains(private, key) }
	hasPrivate, hasEdits := false, false
	for i, line := range lines {
		ids[i], users[i] = line.ID, userOf(line)
		keys := members.Names(members.Of(users[i].Attributes))
		if line.Change.Mirrors {
			keys = slices.Concat(keys, line.Change.Cleared, line.Change.Unknown)
		} else { // only another system's export removes a private attribute
			line.Change.Cleared = slices.DeleteFunc(line.Change.Cleared, isPrivate)
		}
		hasPrivate = hasPrivate || slices.ContainsFunc(keys, isPrivate)
		hasEdits = hasEdits || line.Change.Base != ""
	}
	if hasPrivate && !hasEdits { // an edited cell of attributes stands for the public ones
		gateway = httpapi.WithPrivate(gateway)
	}

	reader := gateway
	if flags.KeepCreated || slices.ContainsFunc(lines, func(line *fileLine) bool { return line.merges }) {
		reader = httpapi.WithMeta(gateway) // which the oldest gateways refuse
	}
	stored, err := readStored(reader, ids)
	if err != nil {
		return gateway, err
	}

	for i, line := range lines {
		line.private = private
		before, exists := stored[line.ID]
		write := preview.Write{Op: "create", ID: line.ID, After: &users[i]}
		switch {
		case line.match.isFound && lookup.ValueOf(flags.matchField, before).Key != line.match.Key:
			reject(line, http.StatusPreconditionFailed, "user "+line.ID+" lost its "+flags.Match+" during the import")
		case !exists && merge.IsUntouched(line.Change) && line.OnlyChanges:
			line.State = bulk.Unchanged
		case !exists && line.OnlyChanges:
			reject(line, http.StatusNotFound, describeAbsence(line))
		case !exists:
			create := createUser(line.fileUser, flags)
			create.merges, create.private = line.merges, line.private
			create.warning = line.warning
			*line = create
		case line.merges:
			write.Op, write.Before = "update", &before
			if line.Origin.IsBlocked {
				users[i].Attributes = fields.KeepLockEnd(before.Attributes, users[i].Attributes)
			}
			users[i] = planChange(line, before, keepGoodHash(line, before, users[i]), flags)
		case api.SameUser(&before, &users[i]) && (!flags.KeepCreated || before.Meta.Created == line.Created):
			line.State, line.Reason = bulk.Created, ""
		default:
			line.MaybeApplied = false // the conflict stands
		}
		if flags.DryRun && line.State == bulk.Pending {
			line.preview = &write
		}
	}

	return gateway, nil
}

// describeAbsence says why a line that can only change a user is rejected, if that does not exist.
func describeAbsence(line *fileLine) string {
	switch {
	case line.Change.Base != "":
		return "user " + line.ID + " was edited in the file, but deleted in the cluster since the export"
	case line.HashOf != "":
		return fmt.Sprintf(unknownAccount, line.HashOf)
	}

	return "user " + line.ID + " does not exist, and the line is no whole user; import that user first"
}

// planChange plans the merge of a line into a stored user, and returns the result.
func planChange(line *fileLine, stored, given api.User, flags Flags) api.User {
	kept, replaces := stored, flags.OnConflict == conflictReplace && line.HashOf == ""
	if line.Change.Replaces && !line.Change.KeepsOthers {
		kept.Attributes = []byte(attributes.Keep("", string(stored.Attributes), line.private))
	}
	user, err := merge.Apply(line.Change, kept, given)
	refuse := func(why string) { reject(line, http.StatusPreconditionFailed, "user "+line.ID+" "+why) }

	accident := ""
	if line.Change.Base != "" && !flags.TrustEdits {
		accident = merge.Accident(line.Change, stored, user)
	}
	hasPassword := !members.IsEmpty(members.At(stored.Attributes, systems.PasswordKey))
	checksPerson := line.Change.Mirrors && !flags.TrustIDs

	switch {
	case err != nil:
		refuse(err.Error())
	// A replace always writes, so that the time of the last update shows who is no longer in the export.
	case api.SameUser(&user, &stored) && user.Meta == stored.Meta && !replaces:
		line.State = bulk.Unchanged
		if changed := merge.ChangedSince(line.Change, stored, user); changed != "" {
			line.warning = "user " + line.ID + " keeps its " + changed + ", which changed after the export; to take " +
				"back an edit that you have imported, export again"
		}
	case hasPassword && fillsPassword(&line.fileUser, flags):
		line.State = bulk.Unchanged
		line.warning = "user " + line.ID + " keeps the other password that it has; --on-conflict merge overwrites it"
	case accident != "":
		refuse(accident + trustAdvice)
	case line.IsAdded && flags.isImplied:
		refuse("already exists, but its row has no " + fields.BaseTitle + "; export it again")
	case checksPerson && merge.IsNamesake(stored, user):
		refuse("exists with another creation time" + anotherPerson)
	case checksPerson && merge.IsStranger(stored, given):
		refuse("exists with another email or username" + anotherPerson)
	default:
		line.State, line.merged = bulk.Pending, api.AppendUser(nil, api.RecordOf(&user), api.Include{})
		line.Op, line.Condition = "replace", fmt.Sprintf(`,"if_match":%q`, stored.Meta.ETag)
		line.CreatedValue = httpapi.CreatedValue(user.Meta.Created)
	}

	return user
}

// replacesWithEdits reports whether an edited row of an export is to be written whole, and so is never merged.
func replacesWithEdits(user fileUser) bool {
	return user.Change.Base != "" && !user.OnlyChanges && !merge.IsUntouched(user.Change)
}

// rejectDamaged rejects the rows that would replace a stored value with what a spreadsheet has made of it.
func rejectDamaged(gateway httpapi.Client, lines []fileLine) error {
	var edited []*fileLine
	var ids []string
	for i := range lines {
		if line := &lines[i]; line.State == bulk.Pending && replacesWithEdits(line.fileUser) {
			edited, ids = append(edited, line), append(ids, line.ID)
		}
	}

	stored, err := readStored(gateway, ids)
	for _, line := range edited {
		if accident := merge.Accident(line.Change, stored[line.ID], userOf(line)); accident != "" {
			reject(line, http.StatusPreconditionFailed, "user "+line.ID+" "+accident+trustAdvice)
		}
	}

	return err
}

// previewWrites returns what a dry run found that lines would change, without the values of secrets.
func previewWrites(lines []fileLine) (writes []preview.Write) {
	var scanner members.Scanner

	for _, line := range lines {
		if line.preview == nil {
			continue
		}

		write, hidden := *line.preview, slices.Clone(line.private)
		secrets := slices.Clone(line.Secrets)
		for _, user := range []*api.User{cmp.Or(write.Before, write.After), write.After} {
			secrets = append(secrets, members.Secrets(&scanner, user.Attributes)...)
		}
		for _, secret := range secrets {
			quoted := members.Quote(secret.Path[0]) // unlike a private key, this one may need escapes
			hidden = append(hidden, string(quoted[1:len(quoted)-1]))
		}
		write.After = preview.Masked(write.After, write.Before, hidden)
		write.Before = preview.Masked(write.Before, nil, hidden)
		writes = append(writes, write)
	}

	return writes
}
