package soak

import (
	"cmp"
	"context"
	"fmt"
	"maps"

	"tandem/client/httpapi"
	"tandem/wire/api"
)

// folded is the state of a consumer that applies each line of the feed exactly once.
type folded struct {
	shards   [shards]users
	metas    metas          // of each user's last line
	lsns     [shards]uint64 // of each shard's last write
	token    string
	complete bool // no shard is being copied
	writes   int
}

// followFeed folds the feed, beginning with a copy. In the end it must have the cluster's users, with their metas.
func followFeed(s scene) (finalCheck, error) {
	f, err := consume(s.busy, s, folded{metas: metas{}}, true)
	if err != nil {
		return nil, err
	}

	return func(all users) error {
		ctx, cancel := context.WithTimeout(s.ctx, s.SyncTimeout)
		defer cancel()

		f, err := consume(ctx, s, f, false)
		if err != nil {
			return err
		}
		s.did[didEvent] += f.writes
		s.did[didFold]++

		original, err := listMetas(s, s.gateway)
		return cmp.Or(err, compareFolded(f, all), compareMetas(f.metas, original, false))
	}, nil
}

// consume folds the feed into f, until it has caught up or, with follow, until ctx ends.
func consume(ctx context.Context, s scene, f folded, follow bool) (folded, error) {
	q := httpapi.FeedQuery{Since: f.token, Follow: follow, OnGap: "copy"}

	for batch, err := range httpapi.Follow(ctx, []httpapi.Client{s.gateway}, q) {
		if err != nil && follow && ctx.Err() != nil {
			break
		}
		if err == nil && batch.Broken == nil {
			f, err = fold(f, batch)
		}
		if err != nil {
			return f, err
		}
	}
	return f, nil
}

// fold takes one batch of the feed. It fails on a write that is out of order or reveals a missing one.
func fold(f folded, batch httpapi.Batch) (folded, error) {
	for _, line := range batch.Lines {
		if line.Op == api.OpReset || f.shards[line.Shard] == nil {
			f.shards[line.Shard], f.lsns[line.Shard] = users{}, 0
		}
		of := f.shards[line.Shard]
		_, exists := of[line.User.ID]

		switch {
		case line.Op == api.OpReset:
			f.complete = false
			continue
		case line.Op == api.OpCopy:
		case line.LSN <= f.lsns[line.Shard]:
			return f, fmt.Errorf("%w: %+v follows LSN %d", errWrong, line.FeedLine, f.lsns[line.Shard])
		case f.complete && exists == (line.Op == api.OpCreate):
			return f, fmt.Errorf("%w: %+v, but the user exists: %t", errWrong, line.FeedLine, exists)
		default:
			f.lsns[line.Shard] = line.LSN
			f.writes++
		}

		of[line.User.ID], f.metas[line.User.ID] = workloadUser(line.User), line.Meta
		if line.Op == api.OpDelete {
			delete(of, line.User.ID)
		}
	}

	f.token, f.complete = batch.Checkpoint.Token, batch.Checkpoint.Complete
	return f, nil
}

// compareFolded checks that a consumer has exactly the given users.
func compareFolded(f folded, all users) error {
	got := users{}
	for _, of := range f.shards {
		maps.Copy(got, of)
	}

	for _, some := range []users{all, got} {
		for id := range some {
			if got[id] != all[id] {
				return fmt.Errorf("%w: user %s is %+v in the feed, but %+v in the cluster", errWrong, id, got[id], all[id])
			}
		}
	}
	return nil
}
