package admin

import (
	"fmt"
	"slices"

	"tandem/gateway/api"
	"tandem/internal/shell"
	"tandem/wire/textapi"
)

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

		what := fmt.Sprintf("shard %d has lost acknowledged writes, because it continued from an outdated copy; %s "+
			"keeps them in %s", c.Shard, status.Node, c.Path)
		action := fmt.Sprintf("on %s, run `tandem-node export %s FILE`; review the file, bring missing users "+
			"back with `tandem import FILE --on-conflict skip`, and repeat lost updates and deletes; then run "+
			"`tandem-node forget %[2]s`",
			status.Node, shell.Quote(c.Path))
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
	action := "delete %s once the cluster is healthy and no user is missing"
	if atRisk {
		action = "keep %s, because not every shard is served from two replicas in sync"
	}

	for _, path := range status.FormerStores {
		hints = append(hints, status.Node+" keeps a former store, which is never purged: "+fmt.Sprintf(action, path))
	}

	return hints
}
