package importer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"tandem/cli/internal/bulk"
	"tandem/client/httpapi"
	"tandem/shard"
)

// erasuresMaxAge is how long an import relies on what it has read, and so can overlook a new erasure.
const erasuresMaxAge = 5 * time.Second

var errErasures = errors.New("cannot read the cluster's erasures")

// erasures is what an import knows of the ids that the cluster has erased.
type erasures struct {
	hashes map[string]bool
	layout shard.Layout           // without shards, until one has responded
	ends   map[int]shard.Position // how far each shard has been read

	readAt    time.Time
	isCurrent map[int]bool // the shards that were read then, or since
	isGivenUp bool         // in a dry run
}

func isErased(e *erasures, id string) bool {
	return len(e.hashes) > 0 && e.hashes[shard.ErasureHash(id)]
}

// updateErasures reads the new erasures, if that is due. It fails only if a shard is unavailable that could have one of
// some ids.
func updateErasures(ctx context.Context, gateway httpapi.Client, e *erasures, flags *Flags, ids ...string) error {
	isDue := time.Since(e.readAt) > erasuresMaxAge
	if e.isGivenUp || (!isDue && len(e.isCurrent) == e.layout.Shards) {
		return nil
	}

	err := ask(ctx, flags, func() error { return countShards(gateway, e, flags) })
	if err == nil && isDue {
		e.isCurrent = map[int]bool{}
		all := make([]int, e.layout.Shards)
		for s := range all {
			all[s] = s
		}
		_ = readErasures(gateway, e, all...) // below, each shard is read again once it is needed
		e.readAt = time.Now()
	}

	for _, id := range ids {
		for _, key := range []string{id, shard.ErasureHash(id)} { // an inherited erasure is in the shard of its hash
			if s, _ := shard.ShardOf(e.layout, key); err == nil && id != "" && !e.isCurrent[s] {
				err = ask(ctx, flags, func() error { return readErasures(gateway, e, s) })
			}
		}
	}

	switch {
	case err == nil:
		return nil
	case flags.DryRun:
		e.isGivenUp = true
		flags.Note(fmt.Sprintf("this dry run can overlook erased users: %v", err))
		return nil
	case errors.Is(err, httpapi.ErrUnreachable), httpapi.StatusOf(err) == http.StatusUnauthorized:
		return fmt.Errorf("%w: %w", errErasures, err)
	}

	return fmt.Errorf("%w (--allow-erased does without them): %w", errErasures, err)
}

// countShards finds out the layout, unless it is known. Any shard tells it, and neighbours are on different nodes.
func countShards(gateway httpapi.Client, e *erasures, flags *Flags) error {
	if e.layout.Shards > 0 {
		return nil
	}

	e.isCurrent = map[int]bool{}
	err := readErasures(gateway, e, 0, 1, 2)
	if e.layout.Shards > 0 {
		return nil
	}
	if errors.Is(err, httpapi.ErrUnreachable) && usesCluster(*flags) {
		flags.Note(bulk.UnreachableNote(err))
	}

	return err
}

// readErasures adds what is new in some shards.
func readErasures(gateway httpapi.Client, e *erasures, shards ...int) error {
	after := map[int]shard.Position{}
	for _, s := range shards {
		after[s] = e.ends[s]
	}

	pages, err := httpapi.ReadErasures(gateway, after)
	for s, page := range pages {
		e.layout.Shards, e.ends[s] = page.Shards, httpapi.EndOf(page, e.ends[s])
		for _, erasure := range page.Erasures {
			e.hashes[erasure.Hash] = true
		}
		if err == nil { // otherwise any page may be incomplete
			e.isCurrent[s] = true
		}
	}

	return err
}

// rejectErased rejects the lines with an erased id, whatever else is wrong with them. It spares one that has no id of
// its own and matches a stored user, because that person has signed up again.
func rejectErased(lines []fileLine) {
	for i := range lines {
		if line := &lines[i]; line.isErased && !(line.IsDerived && line.match.isFound) {
			reject(line, http.StatusGone, "the cluster has erased this user; remove it from the file, or import it "+
				"again with --allow-erased")
		}
	}
}
