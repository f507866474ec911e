package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/alecthomas/kong"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/shard"
	"tandem/wire/api"
)

// acceptLossFlags are the flags of "tandem accept-loss".
type acceptLossFlags struct {
	httpapi.Flags
	outputFlags

	DryRun bool  `help:"Show the copies and the loss, and change nothing." env:"-"`
	Shards []int `help:"Only these shards (default: all that have no complete copy)." placeholder:"N" env:"-"`
	Force  bool  `help:"Give up the copies that cannot be reached, measured or brought back." env:"-"`
}

// Help returns the details that kong prints for the command.
func (acceptLossFlags) Help() string {
	return "Makes a shard that has lost all its complete copies serve again, from the best copy that remains. The " +
		"writes that this copy lacks are lost. Requires the admin role, and a majority of the nodes. Start every " +
		"node that still has its data, and try --dry-run first. Exit code: 0 done or a dry run, 1 invalid request, " +
		"3 the gateway or the cluster is unavailable, 5 some shard needs another step first, 6 the token is " +
		"missing or insufficient, 80 invalid flags."
}

// Validate rejects an empty --shards, as from an unset variable, which would otherwise mean all shards.
func (flags acceptLossFlags) Validate(parsed *kong.Context) error {
	for _, step := range parsed.Path {
		if step.Flag != nil && step.Flag.Name == "shards" && len(flags.Shards) == 0 {
			return errors.New("--shards: expected at least one shard")
		}
	}

	return nil
}

// Run runs "tandem accept-loss".
func (flags acceptLossFlags) Run(std command.Streams) error {
	gateway, err := newClient(flags.Flags, command.ChangeTimeout)
	if err != nil {
		return err
	}

	request := api.LossRequest{Shards: flags.Shards, DryRun: flags.DryRun, Force: flags.Force}
	result, err := httpapi.AcceptLoss(gateway, request)
	if err == nil && slices.ContainsFunc(result.Shards, func(s api.LostShard) bool { return s.Returning }) {
		result, err = finishReturn(gateway, request, result)
	}
	if err != nil {
		return requestFailure(err)
	}

	var text, advice string
	var acceptable, remaining []int
	for _, s := range result.Shards {
		text += copiesTable(s) + lossText(s) + "\n"
		if s.Acceptable {
			acceptable = append(acceptable, s.Shard)
		}
		if !s.Accepted {
			remaining = append(remaining, s.Shard)
		}
	}
	for _, note := range result.Notes {
		advice += "Note: " + note + ".\n"
	}
	for _, step := range result.Next {
		advice += "To do: " + step + ".\n"
	}

	switch {
	case len(result.Shards) == 0:
		advice += "Nothing to accept: the nodes that respond have every acknowledged write of the shards.\n"
	case flags.DryRun && len(acceptable) > 0:
		advice += fmt.Sprintf("Nothing has changed. To accept the loss in shards %v, repeat the command without "+
			"--dry-run.\n", acceptable)
	}

	err = printResult(printer{std, flags.Output == "json"}, result, text, advice)
	if err == nil && !flags.DryRun && len(remaining) > 0 {
		return command.Exit(exitConflict, fmt.Errorf("shards %v need another step first", remaining))
	}

	return err
}

// returnTimeout is how long "tandem accept-loss" waits for a store to join the cluster again.
const returnTimeout = time.Minute

// finishReturn repeats a request once the store that it has revived is a member, and adds the shards that were accepted
// at first. It waits with dry runs, because --force would give up a node that is still restarting.
func finishReturn(gateway httpapi.Client, request api.LossRequest, first api.LossResult) (api.LossResult, error) {
	var accepted []api.LostShard
	var awaited api.LostShard
	request.Shards = nil // a shard that is lost meanwhile was in no dry run
	for _, s := range first.Shards {
		if s.Returning {
			awaited = s
		}
		if s.Accepted {
			accepted = append(accepted, s)
		} else {
			request.Shards = append(request.Shards, s.Shard)
		}
	}

	hasJoined := func(s api.LostShard) bool {
		return s.Keep != nil && s.Keep.Node == awaited.Keep.Node && s.Keep.Store == "" && s.Keep.LSN >= awaited.Keep.LSN
	}
	for deadline := time.Now().Add(returnTimeout); time.Now().Before(deadline); time.Sleep(200 * time.Millisecond) {
		now, err := httpapi.AcceptLoss(gateway, api.LossRequest{Shards: []int{awaited.Shard}, DryRun: true})
		if err == nil && slices.ContainsFunc(now.Shards, hasJoined) {
			result, err := httpapi.AcceptLoss(gateway, request)
			result.Shards = append(accepted, result.Shards...)
			return result, err
		}
	}

	return first, nil
}

// copiesTable lists the known copies of a shard.
func copiesTable(s api.LostShard) string {
	var text strings.Builder

	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "SHARD %d\tROLE\tEPOCH\tLSN\tUSERS\tHEALTH\n", s.Shard)
	for _, c := range s.Copies {
		figures := fmt.Sprintf("%d\t%d\t%d", c.Epoch, c.LSN, c.Users)
		switch shard.CopyHealth(c.Health) {
		case shard.CopyUnreachable, shard.CopyUnmeasured, shard.CopyUnknown, shard.CopyLost:
			figures = "-\t-\t-"
		}
		if s.LastWritesOnly && c == *s.Keep {
			c.Health += " except for a torn or garbled last write"
		}
		if c.Store != "" {
			c.Health += ", in the former store " + c.Store
		}
		if c.WitnessedLSN > 0 {
			c.Health += fmt.Sprintf(", with witnessed writes up to LSN %d", c.WitnessedLSN)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", c.Node, c.Role, figures, c.Health)
	}
	_ = table.Flush() // writing to a strings.Builder cannot fail

	return text.String()
}

// lossText says which copy is kept, and what that loses.
func lossText(s api.LostShard) string {
	if s.Keep == nil {
		return "No copy can be chosen yet.\n"
	}

	verb := "would continue"
	if s.Accepted {
		verb = "continues"
	}
	text := fmt.Sprintf("Shard %d %s from the copy on %s, with exactly %s.\n", s.Shard, verb, s.Keep.Node,
		shard.Quantity(int(s.Keep.Users), "user"))
	if s.LastWritesOnly {
		return text + fmt.Sprintf("At most the writes of the last moment before %s stopped are lost, and perhaps "+
			"none.\nA node that is away may still return with its data.\n", s.Keep.Node)
	}

	count := "no reachable copy shows how many"
	if s.MinLostWrites > 0 {
		count = fmt.Sprintf("at least %d", s.MinLostWrites)
	}

	text += fmt.Sprintf("All writes after LSN %d are lost: %s.\n", s.Keep.LSN, count)
	if s.Keep.Health != string(shard.CopyIntact) {
		text += "So are earlier writes that cannot be read: users may be missing, outdated or no longer deleted.\n"
	}

	return text
}
