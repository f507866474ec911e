package fake

import (
	"cmp"

	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// search responds to a search frame. It examines at most MaxPage users, as a node does that runs out of time.
func (s *Store) search(m *wire.Message) *wire.Message {
	if m.Selection != nil && m.Selection.Index != "" {
		return &wire.Message{Kind: wire.Error, Code: wire.Backfilling, Text: "the fake has no field indexes"}
	}

	page := s.page(&wire.Message{Kind: wire.List, Shard: m.Shard, After: m.After, Limit: uint64(s.MaxPage)})
	filter := shard.Filter{Fields: m.Fields, Email: m.Record.Email, Group: m.Record.Group}
	simple := search.Query{Terms: search.Compile(filter, (*search.SimpleQuery)(m.Query), nil)}
	q := cmp.Or((*search.Query)(m.Selection), &simple)
	matcher := search.NewMatcher(q)

	hits := &wire.Message{Kind: wire.Hits, Shard: m.Shard, More: len(page.Records) == s.MaxPage}
	for _, user := range page.Records {
		if uint64(len(hits.Records)) == m.Limit {
			hits.More = true
			break
		}

		hits.After = []byte(user.ID)
		if matches := search.Matches(matcher, (*shard.Record)(&user)); matches && q.Count {
			hits.Users++
		} else if matches {
			hits.Records = append(hits.Records, user)
		}
	}
	return hits
}
