package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/alecthomas/kong"
	"github.com/dustin/go-humanize"

	"tandem/cli/internal/command"
	"tandem/cli/progress"
	"tandem/client/httpapi"
	"tandem/internal/host"
	"tandem/internal/shell"
	"tandem/shard"
	indexes "tandem/shard/index"
	"tandem/shard/space"
	"tandem/wire/api"
)

// indexCommands is the grammar of "tandem index".
type indexCommands struct {
	httpapi.Flags
	outputFlags

	List   indexListFlags   `cmd:"" help:"Show each index and unique constraint, with its progress."`
	Create indexCreateFlags `cmd:"" help:"Create an index or a unique constraint, and by default wait until it is ready."`
	Drop   indexDropFlags   `cmd:"" help:"Delete an index or a unique constraint. By default, wait only for a constraint."`
}

// Help returns the details that kong prints for the command.
func (indexCommands) Help() string {
	return "Up to 8 fields besides email and group can have an index; for those, \"create\" does not wait for a node " +
		"that is down, if every shard has another replica. " +
		"Requires the admin role. The cluster keeps serving, and builds an index even after the command has exited; " +
		"repeat \"create\" to watch it again. Exit code: 0 done, 1 invalid request, 2 the change has begun but not " +
		"finished, 3 the gateway or the cluster is unavailable, 5 refused, or users violate the constraint, 6 the " +
		"token is missing or insufficient, 80 invalid flags."
}

// ProvideClient is called by kong, which passes the result to the subcommand's Run.
func (index indexCommands) ProvideClient(parsed *kong.Context) (httpapi.Client, error) {
	return newClient(index.Flags, adminTimeout(parsed))
}

// ProvidePrinter is like ProvideClient, for the chosen output format.
func (index indexCommands) ProvidePrinter(std command.Streams) printer {
	return printer{std, index.Output == "json"}
}

// indexListFlags are the flags of "tandem index list".
type indexListFlags struct{}

// Run runs "tandem index list".
func (indexListFlags) Run(out printer, gateway httpapi.Client) error {
	all, err := httpapi.Indexes(gateway)
	if err != nil {
		return requestFailure(err)
	}

	var text, advice strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "INDEX\tSTATE\tDONE\tREADY REPLICAS\tSIZE")
	for _, i := range all.Indexes {
		if i.State == api.IndexOff {
			fmt.Fprintf(table, "%s\t%s\t-\t-\t-\n", printable(i.Name), i.State)
			continue
		}
		size := humanize.IBytes(i.Bytes)
		if i.Bytes == 0 && all.Users > 0 { // RocksDB's files lack the entries that are still in its memtables
			size = "unknown"
			fmt.Fprintf(&advice, "the index %s is empty, or so new that the nodes have not flushed it\n", printable(i.Name))
		}
		fmt.Fprintf(table, "%s\t%s\t%d %%\t%d of %d\t%s\n", printable(i.Name), i.State, int(100*i.Done),
			i.ReadyReplicas, 2*all.Shards, size)
	}
	_ = table.Flush() // writing to a strings.Builder cannot fail
	text.WriteString(constraintTable(all.Unique))

	for _, c := range all.Unique {
		if c.State == api.ConstraintConflicts {
			fmt.Fprintf(&advice, "\"tandem index create %s --unique\" checks again, and lists the conflicts\n",
				shell.Word(c.Field))
		}
	}
	for _, failure := range all.Unreachable {
		fmt.Fprintf(&advice, "the replicas on %s are not counted: %s\n", failure.Node, failure.Reason)
	}

	return printResult(out, all, text.String(), advice.String())
}

// indexCreateFlags are the flags of "tandem index create".
type indexCreateFlags struct {
	Name   string `arg:"" help:"The field: email, group, name, created, updated or attributes.KEY, which may be nested as in attributes.address.city. With --unique: email or attributes.KEY." complete:"email,group,name,created,updated"`
	Unique bool   `help:"Create a unique constraint instead of an index, and list existing duplicates." env:"-"`
	Force  bool   `help:"Create the index even if users and indexes then take more than twice the users' JSON. With --unique: remove the field's options." env:"-"`
	DryRun bool   `help:"Show the projected space, and change nothing." xor:"mode" env:"-"`

	Each       bool `help:"With --unique: each string in the array is a unique value." env:"-"`
	IgnoreCase bool `help:"With --unique: values are the same if they differ only in case or Unicode composition." env:"-"`
	PerGroup   bool `help:"With --unique: only users of the same group must differ." env:"-"`
	waitFlags
}

// Validate is called by kong.
func (flags indexCreateFlags) Validate() error {
	if !flags.Unique && (flags.Each || flags.IgnoreCase || flags.PerGroup) {
		return errors.New("--each, --ignore-case and --per-group need --unique")
	}

	if err := checkIndexName(flags.Name, flags.Unique); err != nil {
		return err
	}

	return checkIndexName(constraintName(flags), flags.Unique)
}

// constraintName returns the field with all options that are asked for.
func constraintName(flags indexCreateFlags) string {
	if flags.Each {
		flags.Name += shard.Each
	}

	return shard.WithOptions(flags.Name, flags.IgnoreCase, flags.PerGroup)
}

// Run runs "tandem index create". With JSON output it prints the gateway's response to the change and, after waiting,
// the last state of the indexes that it saw.
func (flags indexCreateFlags) Run(out printer, gateway httpapi.Client) error {
	var err error
	name := flags.Name
	if flags.Unique {
		name = constraintName(flags) + shard.UniqueSuffix
		err = createConstraint(out, gateway, flags)
	} else {
		err = createIndex(out, gateway, flags)
	}

	path, isAttribute := strings.CutPrefix(flags.Name, shard.AttributePrefix)
	if err == nil && isAttribute && !flags.Unique {
		noteUnused(gateway, out.Log, strings.Split(path, ".")...)
	}
	if err == nil && makesIndexRedundant(gateway, name) {
		fmt.Fprintln(out.Log, "note: the index email is redundant once unique emails are verified; "+
			`"tandem index drop email" frees its space`)
	}
	return err
}

// makesIndexRedundant reports whether an index or constraint, named as in --indexes, gives the cluster two ways to find
// users by email. A constraint per group is none, because its lookups need the group.
func makesIndexRedundant(gateway httpapi.Client, added string) bool {
	findsEmails := func(name string) bool {
		return strings.Replace(name, shard.IgnoreCase, "", 1) == shard.EmailField+shard.UniqueSuffix
	}
	if added != shard.EmailField && !findsEmails(added) {
		return false
	}

	all, _ := httpapi.Indexes(gateway) // the command has succeeded, so a failure costs only the note
	names := append(api.IndexList(all), added)
	return slices.Contains(names, shard.EmailField) && slices.ContainsFunc(names, findsEmails)
}

// createIndex runs "tandem index create" without --unique.
func createIndex(out printer, gateway httpapi.Client, flags indexCreateFlags) error {
	change, err := httpapi.CreateIndex(gateway, flags.Name, true, false)
	if err != nil {
		return requestFailure(err)
	}

	refused := change.Projection.NeedsForce && !flags.Force
	if flags.DryRun || refused || !out.isJSON {
		if err = printResult(out, change, describeProjection("the index "+flags.Name, change.Projection), ""); err != nil {
			return err
		}
	}
	warnOfSpace(out, change.Projection)

	switch {
	case refused:
		return command.Exit(exitConflict, fmt.Errorf("the cluster would take more than %d times the size of its users' "+
			"JSON; pass --force to create the index anyway", space.MaxRatio))
	case flags.DryRun:
		return nil
	}

	change, err = httpapi.CreateIndex(gateway, flags.Name, false, flags.Force)
	if err != nil {
		return requestFailure(err)
	}

	text := fmt.Sprintf("The index %s is enabled. The replicas build it, even if this command ends.\n", flags.Name)
	if !change.Changed {
		text = fmt.Sprintf("The index %s was enabled already.\n", flags.Name)
	}
	if err = printResult(out, change, text, ""); err != nil || !flags.waits(true) {
		return err
	}

	all, err := watchIndex(gateway, flags.Name, api.IndexReady, change.Revision, indexTiming, out.Log)
	text = ""
	switch status := statusOfIndex(all, flags.Name); {
	case err != nil:
	case status.State == api.IndexPartial:
		text = fmt.Sprintf("The index %s is %s.\nThe other replicas build it when they return.\n", flags.Name,
			printable(describeReadiness(all, status)))
	default:
		text = fmt.Sprintf("The index %s is ready on all %d replicas.\n", flags.Name, 2*all.Shards)
	}
	if all.Indexes == nil {
		return err
	}

	return errors.Join(err, printResult(out, all, text, ""))
}

// smallCluster is the size in bytes up to which a gateway accepts any ratio, so that showing one would only alarm.
const smallCluster = 64 << 20

// describeProjection returns the lines that show a projection.
func describeProjection(what string, p *api.IndexProjection) string {
	if p.JSONBytes == 0 {
		return fmt.Sprintf("With %s, the size of %s cannot be estimated yet.\n", shard.Quantity(p.Users, "user"), what)
	}

	text := fmt.Sprintf("Projected for %s, on both replicas: %s for %s, and %s in all.\n",
		shard.Quantity(p.Users, "user"), humanize.IBytes(p.IndexBytes), what, humanize.IBytes(p.TotalBytes))
	if p.TotalBytes <= smallCluster && !p.NeedsForce {
		return text
	}

	return text + fmt.Sprintf("That is %.2f times the %s of their JSON, after compaction.\n", p.Ratio,
		humanize.IBytes(p.JSONBytes))
}

// warnOfSpace logs the warning of a projection.
func warnOfSpace(out printer, p *api.IndexProjection) {
	if p != nil && p.Warning != "" {
		fmt.Fprintln(out.Log, "warning:", printable(p.Warning))
	}
}

// indexDropFlags are the flags of "tandem index drop".
type indexDropFlags struct {
	Name   string `arg:"" help:"The field: email, group, name, created, updated or attributes.KEY, which may be nested as in attributes.address.city. With --unique: email or attributes.KEY." complete:"email,group,name,created,updated"`
	Unique bool   `help:"Drop the field's unique constraint instead of its index." env:"-"`
	waitFlags
}

// Validate is called by kong.
func (flags indexDropFlags) Validate() error { return checkIndexName(flags.Name, flags.Unique) }

// Run runs "tandem index drop".
func (flags indexDropFlags) Run(out printer, gateway httpapi.Client) error {
	if flags.Unique {
		return dropConstraint(out, gateway, flags.Name, flags.waits(true))
	}

	change, err := httpapi.DropIndex(gateway, flags.Name)
	if err != nil {
		return requestFailure(err)
	}

	if flags.waits(false) {
		if _, err = watchIndex(gateway, flags.Name, api.IndexOff, change.Revision, indexTiming, out.Log); err != nil {
			return err
		}
	}

	text := fmt.Sprintf("The index %s is dropped. The nodes free its space in the background.\n", flags.Name)
	if !change.Changed {
		text = fmt.Sprintf("The index %s was not enabled.\n", flags.Name)
	}
	advice := ""
	if !change.Changed && shard.CheckField(flags.Name) == nil {
		advice = "to drop a unique constraint, add --unique\n"
	}

	return printResult(out, change, text, advice)
}

// watchTiming has the poll interval and the timeouts of "tandem index create".
type watchTiming struct {
	poll    time.Duration // pause between two requests
	absent  time.Duration // max time without progress once the index is ready on every reachable node
	stalled time.Duration // max time without progress in any other case
}

var indexTiming = watchTiming{poll: 50 * time.Millisecond, absent: 10 * time.Second, stalled: command.StallTimeout}

// watchIndex shows the progress of an index until its state is goal, api.IndexReady or api.IndexOff, and returns the
// last state that it saw. It ignores responses older than the given revision of the cluster state, because they do not
// include the change yet.
func watchIndex(gateway httpapi.Client, name, goal string, revision uint64, wait watchTiming, log io.Writer) (
	api.ClusterIndexes, error) {
	ctx, cancel := command.CancelOnSignal()
	defer cancel()
	display := progress.Start(log)
	defer progress.Stop(display)

	work, opposite := "building", "dropped"
	if goal == api.IndexOff {
		work, opposite = "dropping", "created again"
	}
	resume := "the cluster keeps " + work + " the index; repeat this command to watch it"
	var all api.ClusterIndexes
	var index api.IndexStatus

	for changed := time.Now(); ; {
		latest, err := httpapi.Indexes(gateway)
		if err == nil && latest.Revision >= revision {
			next := statusOfIndex(latest, name)
			if next.Done != index.Done || next.State != index.State {
				changed = time.Now()
			}
			all, index = latest, next
		}
		if goal == api.IndexReady && index.State != "" {
			progress.Set(display, progress.Update{Phase: "indexing", Unit: "users",
				Done: int64(index.Done * float64(all.Users)), Total: int64(all.Users)})
		}

		idle := time.Since(changed)
		isDropped := index.State == api.IndexOff || index.State == api.IndexDropping
		// For email and group, the released exit code says that replicas are missing.
		isUsable := index.State == api.IndexPartial && index.ReadyShards == all.Shards && indexes.IsField(name)

		switch {
		case index.State == goal, isUsable && goal == api.IndexReady:
			return all, nil
		case index.State != "" && isDropped != (goal == api.IndexOff):
			return all, command.Exit(exitConflict, fmt.Errorf("the index %s has been %s meanwhile", name, opposite))
		case httpapi.IsDenied(err), err != nil && idle > wait.stalled:
			why := printable(err.Error())
			return all, command.Exit(failureCode(err), fmt.Errorf("%s; %s", why, resume))
		case err == nil && index.State == api.IndexPartial && idle > wait.absent, idle > wait.stalled:
			why := fmt.Sprintf("the index %s makes no progress: it is %s", name, printable(describeReadiness(all, index)))
			return all, command.Exit(ExitIncomplete, fmt.Errorf("%s; %s", why, resume))
		}

		if !host.Sleep(ctx, wait.poll) {
			return all, command.Exit(ExitIncomplete, fmt.Errorf("%w; %s", command.ErrInterrupted, resume))
		}
	}
}

// statusOfIndex returns the status of an index. A field index is not listed while it is off.
func statusOfIndex(all api.ClusterIndexes, name string) api.IndexStatus {
	if i := slices.IndexFunc(all.Indexes, func(s api.IndexStatus) bool { return s.Name == name }); i >= 0 {
		return all.Indexes[i]
	}

	return api.IndexStatus{Name: name, State: api.IndexOff}
}

// describeReadiness says where an index is ready, and which nodes cannot be reached.
func describeReadiness(all api.ClusterIndexes, index api.IndexStatus) string {
	text := fmt.Sprintf("ready on %d of %d replicas, in %d of %s", index.ReadyReplicas, 2*all.Shards,
		index.ReadyShards, shard.Quantity(all.Shards, "shard"))
	if index.ReadyShards > 0 && index.ReadyShards == all.Shards {
		text += ", which is enough for queries"
	}

	for _, failure := range all.Unreachable {
		text += "; " + failure.Node + ": " + failure.Reason
	}

	return text
}
