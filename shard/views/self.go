package views

import (
	"errors"
	"fmt"

	"tandem/internal/capability"
)

// proposeStart proposes the entry that records this process's start, until the cluster state has it. Once that entry is
// applied, so are all earlier ones (rule R8).
func proposeStart(c Service) Service {
	if !takesPart(&c) || !c.CatchingUp || c.tickedAt < c.nextStartProposal {
		return c
	}

	kind := EntryStart
	if c.Salvaged && c.State.Version >= capability.SalvagedStarts {
		kind = EntrySalvagedStart
	}
	c.nextStartProposal = c.tickedAt + startEvery
	_ = c.Raft.Propose(packNumbers(entryNumbers(kind, c.startNumbers...))) // fails while there is no leader

	return c
}

// checkSelf compares this process with the cluster state. It clears CatchingUp once the state records this process's
// start (rule R8). It stops the service in two cases:
//
//   - The binary does not support the cluster's version (rule R22).
//   - The store is a stale copy of itself, so it may be missing writes, votes and promises (rules R23, R93).
func checkSelf(c Service, out []Effect) (Service, []Effect) {
	var recorded Start
	if isMember(c.State.Members, c.Node, c.Self) {
		recorded = c.State.Starts[c.Node]
	}
	if recorded == c.Mine.Start {
		c.CatchingUp = false
	}
	if c.Stopped {
		return c, out
	}

	if reason := versionMismatch(c.State.Version, c.Mine); reason != "" {
		return stop(c, halt(errors.New(reason)), out)
	}
	if evidence := staleEvidence(&c, recorded); evidence != "" {
		start := c.Mine.Start
		text := fmt.Sprintf("%s, and this is start %d (process nonce %x) of the store", evidence, start.Number, start.Nonce)
		return stop(c, Effect{Kind: Outdated, Text: text}, out)
	}

	return c, out
}

// versionMismatch returns why a binary cannot run in a cluster with the given version, or "" if it can. The version is
// 0 until the store has joined.
func versionMismatch(version uint64, mine Process) string {
	const text = "this binary is %s the cluster: the cluster runs version %d, the binary supports %d to %d"

	switch {
	case version > mine.Most:
		return fmt.Sprintf(text, "older than", version, mine.Least, mine.Most)
	case version > 0 && version < mine.Least:
		return fmt.Sprintf(text, "too new for", version, mine.Least, mine.Most)
	}

	return ""
}

// staleEvidence returns what shows that this store is a stale copy of itself, or "" if nothing does. recorded is its
// latest start according to the cluster state.
func staleEvidence(c *Service, recorded Start) string {
	reached := checkpointOf(&c.State, c.Self)

	switch {
	case c.staleReason != "":
		return c.staleReason
	case isStaleCopy(c.starts, recorded):
		return fmt.Sprintf("the data directory is an old copy: the cluster state records start %d of this "+
			"store (process nonce %x), which the store does not remember", recorded.Number, recorded.Nonce)
	case reached > c.progress.saved:
		return fmt.Sprintf("the data directory is an old copy: the cluster state records checkpoint %d of this store, "+
			"which has only reached %d", reached, c.progress.saved)
	}

	return ""
}

// stop ends the service for good, with the effect that says why.
func stop(c Service, why Effect, out []Effect) (Service, []Effect) {
	c.Stopped = true

	return c, append(out, why)
}

func halt(cause error) Effect { return Effect{Kind: Halt, Text: cause.Error(), Err: cause} }
