package admin

import (
	"fmt"
	"slices"
	"strings"

	"tandem/internal/shell"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// This file tells the operator about data that a node keeps besides its replicas:
//
//   - A dropped copy is one shard's data that the node has set aside. It certainly has writes that the cluster has lost
//     (LostWrites), or nothing suggests that it has any (Leftover), or that is uncertain.
//   - A former store is a whole store that a new one has replaced.
//   - A former copy is what the node's current store still has of a shard in which it has no replica.

// importCommand brings back the users of an exported copy that the cluster lacks.
const importCommand = "`tandem import FILE --on-conflict skip --keep-created`"

// uncertainCopies returns a node's dropped copies that may or may not have lost writes.
func uncertainCopies(status textapi.Status) []textapi.AsideCopy {
	isCertain := func(c textapi.AsideCopy) bool { return c.Leftover || c.LostWrites }
	return slices.DeleteFunc(slices.Clone(status.SetAside), isCertain)
}

// lostWriteFindings reports each of a node's dropped copies that proves a loss.
func lostWriteFindings(status textapi.Status) (findings []api.Finding) {
	for _, c := range status.SetAside {
		if !c.LostWrites {
			continue
		}

		what := fmt.Sprintf("shard %d has lost acknowledged writes, because it continued from an outdated or salvaged "+
			"copy; %s keeps them in %s", c.Shard, status.Node, c.Path)
		action := fmt.Sprintf("on %s, run `tandem-node export %s FILE`; review the file, bring missing users "+
			"back with "+importCommand+", and repeat lost updates and deletes; then run "+
			"`tandem-node forget %[2]s`. Until then the copy takes %d KiB, and no purge erases its deleted users",
			status.Node, shell.Quote(c.Path), c.Bytes>>10)
		findings = append(findings, degraded(what, action))
	}

	return findings
}

// lostWriteNotes warns of the lost writes that would go with a node, whose directory is deleted after it has left.
func lostWriteNotes(survey NodeSurvey, leaving string) (notes []string) {
	for _, r := range survey.reports {
		for _, c := range r.status.SetAside {
			if c.LostWrites && r.route.Name == leaving {
				notes = append(notes, "export "+c.Path+" on "+leaving+" first: it has lost writes, and does not move")
			}
		}
	}

	return notes
}

// leftoverNotes names a node's leftovers of lost shards. They were harmless only while those had their leaders.
func leftoverNotes(status textapi.Status, lost []api.LostShard) (notes []string) {
	for _, c := range status.SetAside {
		if c.Leftover && slices.ContainsFunc(lost, func(s api.LostShard) bool { return s.Shard == c.Shard }) {
			notes = append(notes, fmt.Sprintf("%s may have more users of shard %d: read them with "+
				"`tandem-node export %s FILE`",
				status.Node, c.Shard, shell.Word(c.Path)))
		}
	}

	return notes
}

// formerStoreHints names the stores that a node has set aside, because nothing else shows that one was replaced.
// atRisk says whether isAtRisk holds for any shard.
func formerStoreHints(status textapi.Status, atRisk bool) (hints []string) {
	action := "keep %s until the cluster is healthy and no user is missing"
	if atRisk {
		action = "keep %s, because not every shard is served from two replicas in sync"
	}

	for _, path := range status.FormerStores {
		hints = append(hints, status.Node+" keeps a former store, which is never purged: "+fmt.Sprintf(action, path))
	}

	return hints
}

// surveyMembers asks the nodes that have given reports for their copies. It skips a node with a former store, which is
// usually being rebuilt, and would have to read that store.
func surveyMembers(cluster Cluster, slots []shard.Slot, reports []nodeReport) []copyReport {
	var asked []shard.Slot
	for i, slot := range slots {
		if status := &reports[i].Status; status.Started && len(status.FormerStores) == 0 {
			asked = append(asked, slot)
		}
	}

	return askEach(asked, func(slot shard.Slot) copyReport { return queryCopies(cluster, slot, nil) })
}

// formerCopyHints names the copies that nodes keep of shards which are at risk, and in which they have no replica.
func formerCopyHints(reports []copyReport, shards []api.ShardOverview) (hints []string) {
	for _, r := range reports {
		var kept []int
		for _, s := range heldShards(r.Copies) {
			if s >= len(shards) {
				continue
			}

			hasReplica := slices.Contains([]string{shards[s].Leader, shards[s].Backup, shards[s].Learner}, r.route.Name)
			if isAtRisk(shards[s]) && !hasReplica {
				kept = append(kept, s)
			}
		}

		if len(kept) > 0 {
			hints = append(hints, fmt.Sprintf("%s keeps former copies of shards %s until those are served from two "+
				"replicas in sync: keep its data directory", r.route.Name, strings.Trim(fmt.Sprint(kept), "[]")))
		}
	}

	return hints
}

// droppedCopyHints points to the copies that a node has set aside. They cannot lead, but may have lost users.
func droppedCopyHints(status textapi.Status) []string {
	copies := uncertainCopies(status)
	if len(copies) == 0 {
		return nil
	}

	oldest := copies[0]
	stays := fmt.Sprintf("for %d more minutes", oldest.SecondsLeft/60)
	if oldest.Needed {
		stays = fmt.Sprintf("at least until shard %d is served from two replicas in sync", oldest.Shard)
	}

	return []string{fmt.Sprintf("%s keeps dropped copies (%d), the oldest in %s %s: after a loss, "+
		"bring their users back with `tandem-node export DIR FILE` and "+importCommand,
		status.Node, len(copies), oldest.Path, stays)}
}

// overdueCopyHints names the dropped copies that a node would have erased by now, for a short disk or because their
// time has ended, if the cluster could do without them. Those with lost writes have findings instead.
func overdueCopyHints(status textapi.Status) (hints []string) {
	shortOfRoom := status.Room != nil && *status.Room < 0

	for _, c := range status.SetAside {
		var harm string
		switch {
		case !c.Needed || c.LostWrites:
			continue
		case shortOfRoom:
			harm = fmt.Sprintf("is short of room, and cannot free %d KiB", c.Bytes>>10)
		case c.SecondsLeft == 0:
			harm = "may keep deleted users that were to be purged"
		default:
			continue
		}
		hints = append(hints, status.Node+" "+harm+", because "+textapi.WhyKept(c.Path, c.Shard, false))
	}

	return hints
}
