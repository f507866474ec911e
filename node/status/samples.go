package status

import (
	"strconv"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire/textapi"
)

// oneIf returns 1 for true and 0 for false.
func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// whenServing yields one sample once the node is serving, and no sample before that.
func whenServing(value func(s *scrape) float64) func(s *scrape) []sample {
	return func(s *scrape) []sample {
		if !s.wiring.Started {
			return nil
		}
		return []sample{{value: value(s)}}
	}
}

// byShard yields a sample for each local replica.
func byShard(value func(r *Replica) float64) func(s *scrape) []sample {
	return func(s *scrape) (all []sample) {
		for i := range s.replicas {
			all = append(all, sample{value(&s.replicas[i]), []string{strconv.Itoa(s.replicas[i].Shard)}})
		}
		return all
	}
}

// byLedShard yields a sample for each shard that the node leads.
func byLedShard(value func(r *Replica) float64) func(s *scrape) []sample {
	return func(s *scrape) (all []sample) {
		for i := range s.replicas {
			if s.replicas[i].Role == bus.RoleLeader {
				all = append(all, sample{value(&s.replicas[i]), []string{strconv.Itoa(s.replicas[i].Shard)}})
			}
		}
		return all
	}
}

// byIndex yields a sample for each of IndexNames, once the node is serving.
func byIndex(value func(name string, s *scrape) float64) func(s *scrape) []sample {
	return func(s *scrape) (all []sample) {
		if !s.wiring.Started {
			return nil
		}

		for _, name := range IndexNames(&s.views.State, s.replicas) {
			all = append(all, sample{value(name, s), []string{name}})
		}
		return all
	}
}

// constraints returns the unique constraints. It always includes email, so that the metrics exist in every cluster.
func constraints(s *scrape) []shard.Constraint {
	all := &s.views.State.Constraints
	if s.wiring.Started && shard.ConstraintOn(all, shard.EmailField).State == 0 {
		return append([]shard.Constraint{{Field: shard.EmailField}}, all.List...)
	}

	return all.List
}

// conflicts returns how many conflicts the node has found in the current check of a constraint.
func conflicts(s *scrape, c shard.Constraint) (n uint64) {
	for _, w := range *s.wiring.Walks.Load() {
		if w.Field == c.Field && w.Since == c.Since {
			n += w.Conflicts
		}
	}

	return n
}

// byRepair yields a sample for each repair.
func byRepair(value func(r textapi.Repair) float64) func(s *scrape) []sample {
	return func(s *scrape) (all []sample) {
		for _, r := range s.repairs {
			all = append(all, sample{value(r), []string{strconv.Itoa(r.Shard), r.Backup}})
		}
		return all
	}
}

// byLevel yields a sample for each RocksDB level.
func byLevel(value func(level int, s *scrape) float64) func(s *scrape) []sample {
	return func(s *scrape) (all []sample) {
		for level := range s.store.Levels {
			all = append(all, sample{value(level, s), []string{strconv.Itoa(level)}})
		}
		return all
	}
}

// queueLengths reads the lengths of the channels, without involving the loops that own them.
func queueLengths(s *scrape) []sample {
	replicas := 0
	for _, loop := range s.wiring.Loops {
		replicas += len(loop.In)
	}

	peers := 0
	for i := range s.wiring.Links {
		if link := s.wiring.Links[i].Load(); link != nil {
			peers += len(link.Out)
		}
	}

	return []sample{{float64(replicas), []string{"replicas"}}, {float64(len(s.wiring.Disk)), []string{"disk"}},
		{float64(peers), []string{"peers"}}}
}

// withUnreachableShards extends a metric with a sample of 0 for each shard whose two nodes are both unreachable from
// this one. Nodes that are down export nothing, so the shard's series would otherwise be absent, and an alert that
// tests for 0 would not fire.
func withUnreachableShards(read func(s *scrape) []sample) func(s *scrape) []sample {
	return func(s *scrape) []sample {
		all := read(s)
		if !s.wiring.Started || bus.Drained(&s.wiring.Node) || !bus.KnowsHolders(&s.wiring.Node) {
			return all
		}

		unreachable := func(node int) bool {
			return node != s.wiring.Self && !bus.Connected(s.wiring.Links, node)
		}
		for number := range s.wiring.Layout.Shards {
			if holders := bus.Holders(&s.wiring.Node, number); unreachable(holders[0]) && unreachable(holders[1]) {
				all = append(all, sample{0, []string{strconv.Itoa(number)}})
			}
		}

		return all
	}
}
