package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"tandem/gateway/api"
	"tandem/gateway/client"
	"tandem/wire/proc"
)

// changesFlags are the flags of "tandem changes".
type changesFlags struct {
	client.Flags
	Since       string        `help:"Where to begin: now, oldest, or a token that an earlier run printed. The default is to begin with a copy of all users." placeholder:"TOKEN" env:"-"`
	Follow      bool          `help:"Keep printing new changes until interrupted." short:"f" env:"-"`
	Partition   string        `help:"Print only one of N partitions: the shards whose number modulo N is I." placeholder:"I/N" env:"-"`
	OnGap       string        `name:"on-gap" help:"What to do if a shard no longer has the next change: fail, or print a reset line and copy the shard again." enum:"fail,copy" default:"fail" env:"-"`
	Checkpoints bool          `help:"Also print the checkpoint lines, which have the resume tokens for --since." env:"-"`
	RetryFor    time.Duration `name:"retry-for" help:"How long to keep reconnecting without progress before giving up. 0 means forever." default:"1m" env:"-"`
}

// quietOutage is how long shards may be unavailable before the command reports it. A failover is over much sooner.
const quietOutage = 2 * time.Second

// Help returns the details that kong prints for the command.
func (changesFlags) Help() string {
	return "Prints the change feed, one JSON object per line, until it has caught up. It reconnects by itself, and " +
		"prints no line twice. At the end it writes a resume token for --since to standard error. " +
		"Exit code: 0 caught up, or interrupted while following; 1 invalid request, a rejected API token, or the " +
		"output failed; 2 a gap, or interrupted before catching up; 3 the gateway or a shard cannot be reached."
}

// Validate is called by kong.
func (changesFlags) Validate(parsed *kong.Context) error {
	return refuseRepeats(parsed, "partition")
}

// Run runs "tandem changes".
func (flags changesFlags) Run(std streams) error {
	gateway, err := client.New(flags.Flags, requestTimeout)
	if err != nil {
		return exitError{exitFailed, err}
	}

	ctx, cancel := cancelOnSignal()
	defer cancel()

	token, err := printFeed(ctx, gateway, flags, std)
	if token != "" {
		fmt.Fprintf(std.log, "%s: continue with --since %s\n", proc.Program(), token)
	}

	_, hasCode := errors.AsType[exitError](err)
	switch {
	case err == nil, hasCode:
		return err
	case ctx.Err() != nil && flags.Follow:
		return nil
	case ctx.Err() != nil:
		return exitError{ExitIncomplete, errInterrupted}
	case errors.Is(err, client.ErrGap):
		return exitError{ExitIncomplete, gapAdvice(err)}
	case client.StatusOf(err) == http.StatusBadRequest, client.IsDenied(err):
		return exitError{exitFailed, err}
	}

	return exitError{ExitUnreachable, err}
}

// gapAdvice rewrites the gateway's error about a gap, so that it recommends the flag --on-gap instead of the query
// parameter.
func gapAdvice(gap error) error {
	return errors.New(strings.ReplaceAll(gap.Error(), "on_gap=copy", "--on-gap copy"))
}

// printFeed prints the feed, and returns the resume token after the last line that it has printed. It prints lines only
// once the checkpoint after them has arrived, because a new connection repeats the lines since the last checkpoint.
func printFeed(ctx context.Context, gateway client.Client, flags changesFlags, std streams) (token string, err error) {
	query := client.FeedQuery{Since: flags.Since, Follow: flags.Follow, Partition: flags.Partition, OnGap: flags.OnGap}
	var held []byte
	var trouble string        // the problem that was last reported, so that it is not repeated
	var availableAt time.Time // time of the last checkpoint with all shards available, or else of the first checkpoint
	reached := false

	for item, err := range client.ResumeFeed(ctx, []client.Client{gateway}, query, flags.RetryFor) {
		if err != nil {
			return token, err
		}

		now := trouble
		switch item.Op {
		case client.OpConnected:
			reached = true

		case client.OpDisconnected:
			// The gateway has never responded. That is more likely a wrong address than an outage, so do not retry.
			if !reached && item.Problem.Status == 0 {
				return token, errors.New(item.Problem.Detail)
			}
			held = held[:0]
			now = "reconnecting: " + item.Problem.Detail

		case api.OpCheckpoint:
			if flags.Checkpoints {
				held = append(held, item.Raw...)
			}
			if len(held) > 0 {
				if _, err := std.out.Write(held); err != nil {
					return token, outputFailure(err)
				}
			}
			held, token = held[:0], item.Token

			if len(item.Unavailable) == 0 || availableAt.IsZero() {
				availableAt, now = item.Time, ""
			} else if item.Time.Sub(availableAt) > quietOutage {
				now = fmt.Sprintf("waiting for the unavailable shards %v", item.Unavailable)
			}

		default:
			held = append(held, item.Raw...)
		}

		if now != trouble && now != "" {
			fmt.Fprintf(std.log, "%s: %s\n", proc.Program(), now)
		}
		trouble = now
	}

	return token, nil
}
