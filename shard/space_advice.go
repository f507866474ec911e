package shard

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/internal/shell"
	"tandem/shard/space"
)

const (
	// forceAbove is the size in bytes up to which no index needs to be forced.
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
// needsForce says whether creating an index of that size must be forced. It counts only users and indexes, so that no
// command fails that an earlier release accepted.
func JudgeSpace(s Space) (total uint64, needsForce bool, warning string) {
	// Of the limit, the nodes' fixed files take some, and the files that await compaction take a share of the rest.
	allowance := space.Limit(s.Nodes, s.Shards, 0, 0, 0)
	fixed := allowance / 2 // the fixed files take about half of their allowance
	limit := uint64(float64(space.Limit(s.Nodes, s.Shards, s.JSON, 0, 0)-fixed) / uncompacted)

	total = s.Users
	indexed := s.Users
	for part, bytes := range s.Parts {
		total += bytes
		if part != EventsPart && !isConstraint(part) {
			indexed += bytes
		}
	}
	if s.JSON == 0 || total <= limit {
		return total, false, ""
	}

	// Keep each part that still fits, and advise giving up the others, the least important first.
	kept := s.Users
	var excess []string
	for _, part := range byImportance(s.Parts) {
		if kept+s.Parts[part] <= limit {
			kept += s.Parts[part]
		} else {
			excess = append(excess, part)
		}
	}

	advice := "The users alone need more, because they compress poorly"
	if kept <= limit {
		rest := remainder{bytes: limit - kept, emailLookup: s.EmailLookup && !slices.ContainsFunc(excess, findsEmails)}
		var steps []string
		for _, part := range slices.Backward(excess) {
			word := shell.Word(strings.TrimSuffix(part, UniqueSuffix))
			steps = append(steps, spaceAdvice(part, word, rest))
		}
		advice = "To stay within that, " + strings.Join(steps, "; and ")
	}

	ratio := (uncompacted*float64(total) + float64(fixed)) / float64(s.JSON)
	warning = fmt.Sprintf("with its WAL and uncompacted files, the cluster may need %.2f times the size of its "+
		"users' JSON, which is more than twice plus the nodes' %d MiB. %s", ratio, allowance>>20, advice)

	return total, indexed > max(space.MaxRatio*s.JSON, forceAbove), warning
}

// byImportance returns the names of the parts, beginning with those that are hardest to do without.
func byImportance(parts map[string]uint64) []string {
	var constraints, fieldIndexes, others []string
	for _, part := range []string{EventsPart, IndexNames[GroupIndex], IndexNames[EmailIndex]} {
		if _, exists := parts[part]; exists {
			others = append(others, part)
		}
	}

	names := slices.Sorted(maps.Keys(parts))
	slices.Reverse(names) // email before attributes
	for _, part := range names {
		if isConstraint(part) {
			constraints = append(constraints, part)
		} else if !slices.Contains(others, part) {
			fieldIndexes = append(fieldIndexes, part)
		}
	}

	// Constraints and events cannot simply be built again, and no query fails without a field index.
	return slices.Concat(constraints, others, fieldIndexes)
}

func isConstraint(part string) bool { return strings.HasSuffix(part, UniqueSuffix) }

// findsEmails reports whether a part is a constraint that also serves queries by email.
func findsEmails(part string) bool {
	return strings.Replace(part, IgnoreCase, "", 1) == EmailField+UniqueSuffix
}

// remainder is what a cluster has left once it has given up the parts that do not fit.
type remainder struct {
	bytes       uint64 // the space below the limit, which events may use
	emailLookup bool   // a constraint still finds users by email
}

// spaceAdvice says how to give up a part, and at what price. word is its field as a shell needs it.
func spaceAdvice(part, word string, rest remainder) string {
	drop := "run `tandem index drop " + word

	switch {
	case isConstraint(part):
		return drop + " --unique` if you need neither uniqueness nor lookups"
	case part == EventsPart:
		step := fmt.Sprintf("share %d MiB among the nodes' --event-retention-mb", rest.bytes>>20)
		if rest.bytes < minEventRoom {
			step = "restart the nodes with --event-retention 0"
		}
		return step + " if no consumer, aggregator or `restore --at` needs older events"
	case part == EmailField && rest.emailLookup:
		return drop + "`, since the unique constraint also finds users by email"
	case slices.Contains(IndexNames[:], part):
		return drop + "` if no client filters by " + part
	}

	return drop + "` if queries by that field may scan"
}
