package soak

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"tandem/client/httpapi"
	"tandem/shard/space"
	"tandem/wire/api"
)

// feature is something that is used during the faults of every round.
type feature struct {
	name string
	// work uses the feature until scene.busy ends. Failed requests are normal, so only a wrong response is an error.
	// Any user that it changes must have its earlier value again when it returns. The check may be nil.
	work func(s scene) (finalCheck, error)
	// counts are the keys of scene.did under which work and its check count their successes. None may stay 0.
	counts []string
}

// finalCheck runs once the cluster has recovered and nothing writes. all are the users that the cluster must have.
type finalCheck func(all users) error

// features work concurrently. Their checks run in this order.
var features = []feature{
	{"faults", injectFaults, changes},
	{"indexes", changeIndexes, []string{didDrop, didCreate}},
	{"lookups", lookUp, []string{didID, didEmail, didGroup, didText, didAttribute}},
	{"times", watchTimes, []string{didTimes}},
	{"feed", followFeed, []string{didEvent, didFold}},
	{"aggregator", aggregate, []string{didAggregate}},
	{"replicas", compareReplicas, []string{didCompare}},
	{"backup", backUp, []string{didRestore}},
	{"scrubs", watchScrubs, []string{didScrub}},
	{"purges", purge, []string{didPurge}},
	{"logs", readLogs, nil},
}

const (
	didDrop      = "indexes dropped"
	didCreate    = "indexes created"
	didID        = "lookups by id"
	didEmail     = "lookups by email"
	didGroup     = "lookups by group"
	didText      = "searches by text"
	didAttribute = "searches by attribute and time"
	didTimes     = "users whose times were checked"
	didAggregate = "users read from the aggregator"
	didEvent     = "writes read from the feed"
	didFold      = "folded feeds compared"
	didCompare   = "shards whose replicas were compared"
	didRestore   = "backups verified and restored"
	didScrub     = "shards scrubbed"
	didPurge     = "nodes purged"
)

func errorOf[T any](_ T, err error) error { return err }

// watchScrubs fails as soon as a scrub finds a difference, which a later one might not. In the end, every shard must
// have been scrubbed during the round.
func watchScrubs(s scene) (finalCheck, error) {
	began := time.Now()
	for pause(s.busy, time.Second) {
		_, overview, _ := httpapi.Status(s.gateway) // after an error it has no shards
		if err := checkScrubs(overview, time.Time{}); err != nil {
			return nil, err
		}
	}

	return func(users) error {
		err := await(s, "scrub every shard", func() error {
			_, overview, err := httpapi.Status(s.gateway)
			return errors.Join(err, checkScrubs(overview, began))
		})
		if err == nil {
			s.did[didScrub] += shards
		}
		return err
	}, nil
}

// checkScrubs returns an error unless every shard's replicas were found equal since the given time.
func checkScrubs(o api.Overview, since time.Time) error {
	if i := slices.IndexFunc(o.Shards, func(s api.ShardOverview) bool { return s.Differs != "" }); i >= 0 {
		return fmt.Errorf("%w: the replicas of shard %d differ: %s", errWrong, o.Shards[i].Shard, o.Shards[i].Differs)
	}
	if i := slices.IndexFunc(o.Shards, func(s api.ShardOverview) bool { return s.Scrubbed.Before(since) }); i >= 0 {
		return fmt.Errorf("shard %d was last scrubbed at %v", o.Shards[i].Shard, o.Shards[i].Scrubbed)
	}
	return nil
}

// purge asks for one purge in each round. A purge takes over 20 s and starts over with its node, so only every fourth
// round waits until all nodes have finished it.
func purge(s scene) (finalCheck, error) {
	id := uuid.NewString()
	purged := map[string]bool{}
	poll := func() error {
		result, err := httpapi.Purge(s.gateway, id)
		for _, node := range result.Nodes {
			switch {
			case purged[node.Name]:
			case node.State == space.PurgeDone:
				purged[node.Name] = true
				s.did[didPurge]++
			default:
				err = errors.Join(err, fmt.Errorf("%+v", node))
				if node.State == space.PurgeFailed && strings.Contains(node.Detail, "repeat") {
					id = uuid.NewString() // follow that advice, because a node keeps the result of an id
				}
			}
		}
		return err
	}

	for wait := upTo(s.random, 8*time.Second); pause(s.busy, wait); wait = time.Second {
		_ = poll() // a purge may fail while a node is down or a replica moves
	}

	return func(users) error {
		if (s.round+1)%len(changes) != 0 {
			return nil
		}
		return await(s, "purge every node", poll)
	}, nil
}
