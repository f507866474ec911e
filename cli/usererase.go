package cli

import (
	"fmt"
	"net/url"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/internal/proc"
)

// eraseFlags are the flags of "tandem user erase".
type eraseFlags struct {
	IDs []userID `arg:"" name:"id" help:"Ids of the users."`
}

// Help returns the details that kong prints for the command.
func (eraseFlags) Help() string {
	return "Deletes each user, and records a hash of its id in the cluster. No restore or undo in this cluster brings " +
		"the user back, nor does one anywhere from a backup that has run since. This cannot be undone. It also works " +
		"for a user that was deleted earlier, and the id can be used again. \"tandem purge\" then removes the bytes " +
		"from the nodes' disks. Exit code: 0 done, 1 invalid request, 3 the gateway or a user's shard is unavailable, " +
		"5 the id keeps being created again, 6 the token lacks the role admin, 80 invalid flags. It stops at the first " +
		"failure."
}

// Run runs "tandem user erase".
func (flags eraseFlags) Run(std command.Streams, user *userCommands, gateway httpapi.Client) error {
	for _, id := range flags.IDs {
		// An erasure succeeds for any id, so a mistyped one would otherwise pass for the user that was meant.
		found, _, err := httpapi.ReadUsers(gateway, url.Values{"id": {string(id)}})
		if err == nil {
			err = httpapi.EraseUser(gateway, string(id))
		}
		if err != nil {
			return requestFailure(fmt.Errorf("cannot erase %s: %w", id, err))
		}

		existed := len(found) > 0
		line := fmt.Sprintf("erased %s\n", id)
		if user.Output == "json" {
			line = fmt.Sprintf(`{"id":"%s","erased":true,"existed":%t}`+"\n", id, existed) // a valid id needs no escapes
		}
		if _, err = fmt.Fprint(std.Out, line); err != nil {
			return err
		}
		if !existed {
			fmt.Fprintf(std.Log, "warning: the cluster had no user %s; unless it was deleted earlier, check the id\n", id)
		}
	}
	fmt.Fprintf(std.Log, "note: \"%s purge\" removes the bytes from the nodes' disks, and a backup learns of the erasure "+
		"when it next runs\n", proc.Program())

	return nil
}
