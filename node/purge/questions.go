package purge

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

// questionInterval is the time between two questions about a dropped copy. It is well below replica.AnswerLife.
const questionInterval = time.Second

// nodeAnswers is what one node has said of some dropped copies, by path.
type nodeAnswers struct {
	node    int
	answers map[string]replica.LeaderAnswer
}

// RunQuestions is the loop that keeps asking the leaders about this node's dropped copies (rule R74), and publishes
// their answers as Storage.Answers. It takes the whole wiring, because it dials the others.
//
// It finds a leader by asking all nodes, because a node that has left the cluster learns no views. Each is asked on a
// goroutine of its own, so that a silent one does not let the others' answers expire.
func RunQuestions(wiring *bus.Wiring) {
	ticks := time.NewTicker(questionInterval)
	results := make(chan nodeAnswers)
	awaited := map[int]bool{} // by node

	for {
		select {
		case <-ticks.C:
			copies := *wiring.Aside.Load()
			for node, slot := range wiring.Roster.Load().Slots {
				subjects := subjectsFor(node, copies, *wiring.Answers.Load(), host.Clock())
				if slot.Status != shard.SlotEmpty && len(subjects) > 0 && !awaited[node] {
					awaited[node] = true
					go ask(wiring, node, slot, subjects, results)
				}
			}

		case result := <-results:
			delete(awaited, result.node)
			merged := mergeAnswers(*wiring.Answers.Load(), result, *wiring.Aside.Load())
			wiring.Answers.Store(&merged)
		}
	}
}

// subjectsFor returns the copies about which to ask a node: those on which it gave the current answer, and those that
// have none. No answer could change the fate of a copy with lost writes.
func subjectsFor(node int, copies []store.AsideCopy, answers map[string]replica.LeaderAnswer,
	now int64) []store.AsideCopy {
	return slices.DeleteFunc(slices.Clone(copies), func(c store.AsideCopy) bool {
		latest := answers[c.Path]
		answeredByOther := now < latest.Until && latest.From != node

		return answeredByOther || c.Kind == replica.Proof
	})
}

// mergeAnswers returns the answers about the copies that still exist, after a node has responded. A node that no longer
// serves withdraws its own answer, but says nothing about another's.
func mergeAnswers(known map[string]replica.LeaderAnswer, result nodeAnswers,
	copies []store.AsideCopy) map[string]replica.LeaderAnswer {
	merged := maps.Clone(known)
	for path, answer := range result.answers {
		if answer.Better > 0 {
			merged[path] = answer
		} else if merged[path].From == result.node {
			delete(merged, path)
		}
	}

	maps.DeleteFunc(merged, func(path string, _ replica.LeaderAnswer) bool {
		return !slices.ContainsFunc(copies, func(c store.AsideCopy) bool { return c.Path == path })
	})

	return merged
}

// ask asks one node for its verdicts on some copies, and sends them to results. It runs as a goroutine. This node does
// not dial itself, because its address may work only for others.
func ask(wiring *bus.Wiring, node int, slot shard.Slot, copies []store.AsideCopy, results chan<- nodeAnswers) {
	asked := host.Clock()

	verdicts := make([]replica.Verdict, len(copies))
	var queries []bus.PeerQuery
	for i, c := range copies {
		switch {
		case slot.Name != wiring.Config.Name:
			command := fmt.Sprintf("JUDGE %d %d %d", c.Shard, c.End.Epoch, c.End.LSN)
			queries = append(queries, bus.PeerQuery{Command: command, Response: &verdicts[i]})
		case c.Shard < wiring.Layout.Shards: // the directory may once have been another cluster's
			info := bus.InspectConfirmed(&wiring.Replicas, c.Shard)
			verdicts[i] = replica.Judge(&info.State, c.End, asked, info.Now)
		}
	}
	if len(queries) > 0 {
		// A failure leaves the verdict zero.
		_, _ = bus.QueryPeer(wiring, slot, queries...)
	}

	result := nodeAnswers{node: node, answers: map[string]replica.LeaderAnswer{}}
	for i, c := range copies {
		result.answers[c.Path] = replica.LeaderAnswer{Verdict: verdicts[i], From: node, Asked: asked,
			Until: asked + replica.AnswerLife}
	}
	results <- result
}
