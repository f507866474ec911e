package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/internal/shell"
)

// changesFlags are the flags of "tandem changes".
type changesFlags struct {
	httpapi.Flags
	Since       string        `help:"Where to begin: now, oldest, or a token that an earlier run printed. The default is to begin with a copy of all users." placeholder:"TOKEN" env:"-"`
	Follow      bool          `help:"Keep printing new changes until interrupted." short:"f" env:"-"`
	Partition   string        `help:"Print only one of N partitions: the shards whose number modulo N is I." placeholder:"I/N" env:"-"`
	OnGap       string        `name:"on-gap" help:"What to do if a shard no longer has the next change: fail, or print a reset line and copy the shard again." enum:"fail,copy" default:"fail" env:"-"`
	Checkpoints bool          `help:"Also print the checkpoint lines, which have the resume tokens for --since." env:"-"`
	Private     bool          `help:"Include the private attributes. The token needs the permission private." env:"-"`
	RetryFor    time.Duration `name:"retry-for" help:"How long to keep reconnecting without progress before giving up. 0 means forever." default:"1m" env:"-"`
	Output      string        `help:"Output format: always json." default:"json" enum:"json" short:"o" env:"-"`
}

// Help returns the details that kong prints for the command.
func (changesFlags) Help() string {
	return "Prints the change feed, one JSON object per line, until it has caught up. It reconnects by itself, and " +
		`prints no line twice. An erasure is a delete with "erased":true. ` +
		"At the end it writes a resume token for --since to standard error. " +
		"A signal or a closed pipe interrupts it; after the latter, there is no token. " +
		"Exit code: 0 caught up, or interrupted while following; 1 invalid request, a rejected API token, or the " +
		"output failed; 2 a gap, or interrupted before catching up; 3 the gateway or a shard cannot be reached."
}

// Validate is called by kong.
func (changesFlags) Validate(parsed *kong.Context) error {
	return refuseRepeats(parsed, "partition")
}

// Run runs "tandem changes".
func (flags changesFlags) Run(std command.Streams) error {
	gateway, err := httpapi.New(flags.Flags, command.RequestTimeout)
	if err != nil {
		return err
	}
	if flags.Private {
		gateway = httpapi.WithPrivate(gateway)
	}

	ctx, cancel := command.UntilStopped(&std.Out.To, &std.Log)
	defer cancel()

	token, err := printFeed(ctx, gateway, flags, std)
	switch {
	case token == "":
	case command.ReaderLeaves(std.Out.To): // it may have read lines without handling them
		fmt.Fprintf(std.Log, "%s: there is no resume token, because the output was closed; a program can take one from "+
			"--checkpoints\n", proc.Program())
	default:
		fmt.Fprintf(std.Log, "%s: after the lines that were printed, continue with --since %s\n", proc.Program(),
			shell.Word(token))
	}

	_, hasCode := errors.AsType[command.ExitError](err)
	switch {
	case err == nil, hasCode:
		return err
	case ctx.Err() != nil && flags.Follow:
		return nil
	case ctx.Err() != nil:
		return command.Exit(ExitIncomplete, context.Cause(ctx))
	case errors.Is(err, httpapi.ErrGap):
		return command.Exit(ExitIncomplete, gapAdvice(err))
	case httpapi.StatusOf(err) == http.StatusBadRequest, httpapi.IsDenied(err):
		return err
	}

	return command.Exit(ExitUnreachable, err)
}

// gapAdvice rewrites the gateway's error about a gap, so that it recommends the flag --on-gap instead of the query
// parameter.
func gapAdvice(gap error) error {
	return errors.New(strings.ReplaceAll(gap.Error(), "on_gap=copy", "--on-gap copy"))
}

// printFeed prints the feed. It returns the token of the last batch that it has printed whole.
func printFeed(ctx context.Context, gateway httpapi.Client, flags changesFlags, std command.Streams) (token string,
	err error) {
	query := httpapi.FeedQuery{Since: flags.Since, Follow: flags.Follow, Partition: flags.Partition, OnGap: flags.OnGap,
		Patience: flags.RetryFor}
	responded := false
	var text []byte

	for batch, err := range httpapi.Follow(ctx, []httpapi.Client{gateway}, query) {
		if err != nil {
			return token, err
		}

		// If the gateway has never responded, that is more likely a wrong address than an outage, so do not retry.
		responded = responded || batch.Broken == nil || httpapi.StatusOf(batch.Broken) != 0
		if !responded {
			return "", batch.Broken
		}
		if batch.Notice != "" {
			fmt.Fprintf(std.Log, "%s: %s\n", proc.Program(), printable(batch.Notice))
		}
		if batch.Broken != nil {
			continue
		}
		if batch.First {
			fmt.Fprint(std.Log, command.PrintableLines(httpapi.LeftOut(gateway, batch.Private)))
		}

		text = text[:0]
		for _, line := range batch.Lines {
			text = append(text, line.Raw...)
		}
		if flags.Checkpoints {
			text = append(text, batch.Checkpoint.Raw...)
		}
		if len(text) > 0 {
			_, err := std.Out.Record(std.Out.To.Write(text))
			if err != nil && ctx.Err() == nil {
				err = command.Exit(command.Failed, err)
			}
			if err != nil {
				return token, err
			}
		}
		token = batch.Checkpoint.Token
	}

	return token, nil
}
