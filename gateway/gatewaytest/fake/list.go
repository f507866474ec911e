package fake

import (
	"cmp"
	"slices"
	"sort"

	"tandem/shard"
	"tandem/wire"
)

// maxLimit is the most users that a list may request.
const maxLimit = 1000

// Ordered returns the users of a shard in list order. The caller must hold Mutex.
func (s *Store) Ordered(want int) []shard.Record {
	if all, known := s.Order[want]; known {
		return all
	}

	all := []shard.Record{}
	for id, u := range s.Users {
		if at, _ := shard.ShardOf(s.Layout, id); at == want {
			all = append(all, u)
		}
	}

	slices.SortFunc(all, func(a, b shard.Record) int { return cmp.Compare(s.listKey(a.ID), s.listKey(b.ID)) })

	if s.Order == nil {
		s.Order = map[int][]shard.Record{}
	}
	s.Order[want] = all
	return all
}

// listKey returns the key by which a user is sorted within its shard.
func (s *Store) listKey(id string) string {
	_, bucket := shard.ShardOf(s.Layout, id)
	return string(shard.AppendKey(nil, bucket, id))
}

// count responds to a count of some shards.
func (s *Store) count(m *wire.Message) *wire.Message {
	response := &wire.Message{Kind: wire.Counts}
	if m.Kind == wire.CountBy {
		response.Kind = wire.Matches
	}
	for _, at := range m.Set {
		response.Counts = append(response.Counts, wire.ShardCount{Shard: at, Users: uint64(len(s.selected(at, m)))})
	}
	return response
}

// page responds to a list of one shard.
func (s *Store) page(m *wire.Message) *wire.Message {
	if m.Limit < 1 || m.Limit > maxLimit {
		return &wire.Message{Kind: wire.Error, Code: wire.BadRequest, Text: "expected a limit of 1 to 1000"}
	}

	all := s.selected(m.Shard, m)
	users := uint64(len(all))
	start := int(m.Offset)
	if len(m.After) > 0 {
		after := s.listKey(string(m.After)) // the cursor's user need not exist any more
		start = sort.Search(len(all), func(i int) bool { return s.listKey(all[i].ID) > after })
	}
	all = all[min(start, len(all)):]
	all = all[:min(int(m.Limit), len(all))]
	return &wire.Message{Kind: wire.Page, Shard: m.Shard, Users: users, Records: all}
}

func filterOf(m *wire.Message) shard.Filter {
	return shard.Filter{Fields: m.Fields, Email: m.Record.Email, Group: m.Record.Group}
}

// checkFilter returns an error response if a request has a filter that the nodes cannot serve, and nil otherwise.
func (s *Store) checkFilter(m *wire.Message) *wire.Message {
	if m.Kind != wire.CountBy && m.Kind != wire.ListBy {
		return nil
	}

	filter := filterOf(m)
	index := shard.IndexFor(&filter)
	if !shard.HasIndex(s.Indexes, index) {
		text := "the cluster has no " + shard.IndexNames[index] + " index"
		return &wire.Message{Kind: wire.Error, Code: wire.NoIndex, Text: text}
	}

	shards := m.Set
	if m.Kind == wire.ListBy {
		shards = []uint64{m.Shard}
	}
	byEmail := &wire.Message{Fields: shard.HasEmail, Record: m.Record}
	for _, at := range shards {
		if index == shard.EmailIndex && len(s.selected(at, byEmail)) > shard.MaxEmailMatches {
			return &wire.Message{Kind: wire.Error, Code: wire.TooMany, Text: "too many users have this email"}
		}
	}

	return nil
}

// selected returns the users of a shard that a request's filter selects, in list order.
func (s *Store) selected(at uint64, m *wire.Message) []shard.Record {
	all := s.Ordered(int(at))
	if m.Fields == 0 {
		return all
	}

	filter := filterOf(m)
	isOther := func(u shard.Record) bool { return !shard.Matches(&filter, u.Email, u.Group) }

	return slices.DeleteFunc(slices.Clone(all), isOther)
}
