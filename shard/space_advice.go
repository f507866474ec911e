package shard

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/internal/shell"
	"tandem/shard/space"
)

const (
	// forceAbove is the size in bytes up to which no index needs to be forced, as in every release.
	forceAbove = 64 << 20

	// minEventRoom is the least room for events that is worth sharing among the nodes. 0 would mean no limit.
	minEventRoom = 32 << 20

	// uncompacted allows for the files that await compaction at rest.
	uncompacted = 1 + 1.0/space.UntidyShare

	// ReservationExtra is how many bytes a reservation takes beyond a record of the group index. Both have the user's
	// id, but a reservation also has a hash and a version.
	ReservationExtra = reservationHashBytes + 4

	// EventsPart is the name of the retained events in Space.Parts.
	EventsPart = "events"
)

// Space has a cluster's sizes in bytes. Those on disk are for both replicas, after compaction.
type Space struct {
	JSON, Users uint64            // the users as JSON, and on disk
	Parts       map[string]uint64 // what an operator has added: EventsPart, and the names in --indexes
	EmailLookup bool              // the constraint on emails is verified, so queries do not need their index

	Nodes, Shards int
}

// JudgeSpace returns a cluster's size after compaction, and a warning with advice if it needs more than space.Limit.
// needsForce is for a new index. It counts only users and indexes, so that no command fails that a release accepted.
func JudgeSpace(s Space) (total uint64, needsForce bool, warning string) {
	// Keep each part that still fits, beginning with those that cannot simply be built again.
	rank := func(name string) int {
		if isFieldIndex(name) {
			return len(IndexNames) + 1 // no query fails without it
		}
		return slices.Index([]string{EventsPart, IndexNames[GroupIndex], IndexNames[EmailIndex]}, name)
	}
	names := slices.SortedFunc(maps.Keys(s.Parts), func(a, b string) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(b, a)) // email before attributes
	})

	constant := space.Limit(s.Nodes, s.Shards, 0, 0, 0)
	fixed := constant / 2 // the fixed files take about half of their allowance
	limit := uint64(float64(space.Limit(s.Nodes, s.Shards, s.JSON, 0, 0)-fixed) / uncompacted)
	total, kept := s.Users, s.Users
	indexed := s.Users
	var excess []string
	for _, name := range names {
		total += s.Parts[name]
		if isIndex(name) {
			indexed += s.Parts[name]
		}
		if kept+s.Parts[name] <= limit {
			kept += s.Parts[name]
		} else {
			excess = append(excess, name)
		}
	}
	if s.JSON == 0 || total <= limit {
		return total, false, ""
	}

	advice := "The users alone need more, because they compress poorly"
	if kept <= limit {
		keepsLookup := s.EmailLookup && !slices.ContainsFunc(excess, findsEmails)
		var steps []string
		for _, name := range slices.Backward(excess) {
			word := shell.Word(strings.TrimSuffix(name, UniqueSuffix))
			steps = append(steps, spaceAdvice(name, word, limit-kept, keepsLookup))
		}
		advice = "To stay within that, " + strings.Join(steps, "; and ")
	}
	warning = fmt.Sprintf("with its WAL and uncompacted files, the cluster may need %.2f times the size of its "+
		"users' JSON, which is more than twice plus the nodes' %d MiB. %s",
		(uncompacted*float64(total)+float64(fixed))/float64(s.JSON), constant>>20, advice)

	return total, indexed > max(space.MaxRatio*s.JSON, forceAbove), warning
}

func isIndex(part string) bool { return part != EventsPart && !strings.HasSuffix(part, UniqueSuffix) }

func isFieldIndex(part string) bool { return isIndex(part) && !slices.Contains(IndexNames[:], part) }

func findsEmails(part string) bool {
	return strings.Replace(part, IgnoreCase, "", 1) == EmailField+UniqueSuffix
}

// spaceAdvice says how to give up a part, and at what price. word is its field as a shell needs it, and room is what is
// left for events.
func spaceAdvice(part, word string, room uint64, emailLookup bool) string {
	drop := "run `tandem index drop " + word

	switch {
	case strings.HasSuffix(part, UniqueSuffix):
		return drop + " --unique` if you need neither uniqueness nor lookups"
	case part == EventsPart:
		step := fmt.Sprintf("share %d MiB among the nodes' --event-retention-mb", room>>20)
		if room < minEventRoom {
			step = "restart the nodes with --event-retention 0"
		}
		return step + " if no consumer, aggregator or `restore --at` needs older events"
	case part == EmailField && emailLookup:
		return drop + "`, since the unique constraint also finds users by email"
	case slices.Contains(IndexNames[:], part):
		return drop + "` if no client filters by " + part
	}

	return drop + "` if queries by that field may scan"
}
