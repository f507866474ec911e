package cli

import (
	"fmt"
	"io"
	"net/url"
	"slices"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/shard"
	"tandem/wire/api"
)

// eraseFlags are the flags of "tandem user erase".
type eraseFlags struct {
	IDs    []userID `arg:"" name:"id" help:"Ids of the users."`
	Yes    bool     `help:"Do not ask." env:"-"`
	DryRun bool     `help:"Only show whom it would erase." env:"-"`
}

// Help returns the details that kong prints for the command.
func (eraseFlags) Help() string {
	return "Shows the users and asks. It then deletes each, and records a hash of its id in the cluster, so that no " +
		"restore or undo brings the user back. This cannot be undone. It also works for a user that was deleted " +
		"earlier, and the id can be used again. Afterwards it says what remains to do. " +
		"Exit code: 0 done, 1 invalid request or not confirmed, 3 the gateway or a user's shard is unavailable, " +
		"5 the id keeps being created again, 6 the token lacks the permission erase, or private for a user who has " +
		"private attributes, 80 invalid flags. It stops at the first failure."
}

const afterErasure = `To finish, run "%[1]s purge" for the nodes' disks, and "%[1]s backup DIR" for each backup without --follow.
Tandem cannot reach these copies, so remove the values there yourself:
  - Kafka's topic and other consumers of the feed, which get a line with "erased":true
  - earlier exports
  - off-site and other copies of a backup
`

// Run runs "tandem user erase".
func (flags eraseFlags) Run(std command.Streams, user *userCommands, gateway httpapi.Client) error {
	mustAsk := !flags.Yes && !flags.DryRun
	if mustAsk && isRedirected(std.In) {
		return errNoTerminal
	}

	// An erasure succeeds for any id, so only the person's name and email can reveal a mistyped one.
	var ids []string
	for _, id := range flags.IDs {
		if !slices.Contains(ids, string(id)) {
			ids = append(ids, string(id))
		}
	}
	found, err := readByID(gateway, ids)
	if err != nil {
		return requestFailure(err)
	}
	text := command.TextOutput(std, command.SummaryFlags(user.outputFlags))
	if _, err := io.WriteString(text, erasePlanText(ids, found)); err != nil {
		return err
	}
	if mustAsk && !confirm(std.In, text) {
		return errNotConfirmed
	}

	for i, id := range ids {
		if !flags.DryRun {
			if err := httpapi.EraseUser(gateway, id); err != nil {
				return requestFailure(fmt.Errorf("cannot erase %s: %w", id, err))
			}
			if i == 0 { // the advice holds even if a later user fails
				defer fmt.Fprintf(std.Log, afterErasure, proc.Program())
			}
		}

		if _, existed := found[id]; user.Output == "json" { // a valid id needs no escapes
			_, err = fmt.Fprintf(std.Out, `{"id":"%s","erased":%t,"existed":%t}`+"\n", id, !flags.DryRun, existed)
		} else if !flags.DryRun {
			_, err = fmt.Fprintf(std.Out, "erased %s\n", id)
		}
		if err != nil {
			return err
		}
	}

	return nil
}

// readByID returns the users that exist among any number of ids.
func readByID(gateway httpapi.Client, ids []string) (map[string]api.User, error) {
	found := map[string]api.User{}
	for part := range slices.Chunk(ids, api.MaxIDs) {
		users, _, err := httpapi.ReadUsers(gateway, url.Values{"id": part})
		if err != nil {
			return nil, err
		}
		for _, user := range users {
			found[user.ID] = user
		}
	}

	return found, nil
}

// erasePlanText says whom the command is about to erase. A sample would not do, because any id may be mistyped.
func erasePlanText(ids []string, found map[string]api.User) string {
	rows := [][]string{{"ID", "NAME", "EMAIL"}}
	for _, id := range ids {
		user, exists := found[id]
		if !exists {
			user.Name = "(no such user)"
		}
		rows = append(rows, []string{id, printable(user.Name), printable(user.Email)})
	}

	action := "To erase: " + shard.Quantity(len(found), "user")
	if missing := len(ids) - len(found); missing > 0 {
		action += ", and " + shard.Quantity(missing, "id") + " without a user (deleted earlier, or mistyped)"
	}

	return alignRows(rows, columnWidths(nil, rows)) + action + ". This cannot be undone.\n"
}
