package cli

import (
	"errors"
	"slices"

	"tandem/cli/internal/command"
	"tandem/cli/internal/restore"
	"tandem/client/httpapi"
)

// restoreFlags are the flags of "tandem restore".
type restoreFlags struct {
	httpapi.Flags
	Dir       string   `arg:"" help:"Directory of the backup."`
	At        *string  `help:"Restore the state at this time, such as 2027-01-05T09:30:00Z, '2027-01-05 10:30' (local time) or '10m ago'. The default is the latest state." placeholder:"TIME" env:"-"`
	Resume    bool     `help:"Accept a cluster that has users, and create only the missing ones." xor:"mode" env:"-"`
	Pin       string   `help:"With --at, the exact state that an interrupted restore printed." placeholder:"PIN" env:"-"`
	Overwrite bool     `help:"Undo changes in a cluster that serves: create and update the users that differ from the backup." xor:"mode" env:"-"`
	ID        []string `name:"id" help:"With --overwrite, only this user. Repeat the flag, or separate ids with commas." sep:"none" placeholder:"ID" env:"-"`
	IDsFrom   []string `name:"ids-from" help:"With --overwrite, only the users in this file, one id to a line; - is standard input." sep:"none" placeholder:"FILE" env:"-"`
	Fields    []string `help:"With --overwrite, only these fields, such as email,attributes.address.city." sep:"none" placeholder:"LIST" env:"-"`
	Prune     bool     `help:"With --overwrite, also delete the selected users that did not exist at that time." env:"-"`
	Private   bool     `help:"Give private attributes and login_blocked their old values too. That brings back old passwords and sessions, and lifts blocks." env:"-"`
	Partial   bool     `help:"Restore what is intact, although files of the backup are damaged." env:"-"`
	DryRun    bool     `name:"dry-run" help:"Check the backup and count the users at that time, without contacting the gateway. With --overwrite, list what would be written, field by field." env:"-"`

	ExceptIDsFrom []string `name:"except-ids-from" help:"Never write the users in this file, which is like that of --ids-from." sep:"none" placeholder:"FILE" env:"-"`

	Lines map[int]int64 `help:"With --at, use so many lines of a shard's file, if a wrong clock has made the time ambiguous." mapsep:"," placeholder:"SHARD=N" env:"-"`
	command.SummaryFlags
}

// Help returns the details that kong prints for the command.
func (restoreFlags) Help() string {
	return "Creates the users, indexes and unique constraints of a backup in a cluster that has no users, with any " +
		"number of nodes and shards, and then compares the cluster with the backup. Only --overwrite changes users, " +
		"and only --prune deletes any. Unless you add --private, existing users keep their private attributes and " +
		"login_blocked, and created users get the newest that the backup has. Erased users never come back. " +
		"Exit code: 0 every selected user equals the backup, apart from what it keeps, 1 refused (such as a cluster " +
		"with users, a token that may not write, or a time that is not covered or ambiguous), 2 incomplete (the " +
		"output shows how to continue), 3 the gateway is unavailable, 4 a file of the backup is corrupt or missing, " +
		"5 finished, but the cluster differs from the backup, neither has a selected id (except with --prune), or " +
		"users share a unique value."
}

// Validate is called by kong.
func (flags restoreFlags) Validate() error {
	hasSelection := len(flags.ID)+len(flags.IDsFrom)+len(flags.Fields) > 0
	needsOverwrite := hasSelection || flags.Prune

	switch {
	case needsOverwrite && !flags.Overwrite:
		return errors.New("--id, --ids-from, --fields and --prune need --overwrite")
	case flags.Prune && len(flags.Fields) > 0:
		return errors.New("--prune and --fields cannot be combined, because --fields deletes no user")
	case slices.Contains(flags.IDsFrom, "-") && slices.Contains(flags.ExceptIDsFrom, "-"):
		return errors.New("--ids-from and --except-ids-from cannot both read standard input")
	case flags.Pin != "" && flags.At == nil:
		return errors.New("--pin needs the --at that was printed with it")
	case len(flags.Lines) > 0 && flags.At == nil:
		return errors.New("--lines needs --at, which applies to the other shards")
	}

	return nil
}

// Run runs "tandem restore".
func (flags restoreFlags) Run(std command.Streams) error {
	return restore.Run(std, restore.Flags(flags))
}
