package fake

import (
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// search responds to a search frame. It examines at most MaxPage users, as a node does that runs out of time.
func (s *Store) search(m *wire.Message) *wire.Message {
	if m.Selection.Index != "" {
		return s.searchIndexes(m)
	}

	page := s.page(&wire.Message{Kind: wire.List, Shard: m.Shard, After: m.After, Limit: uint64(s.MaxPage)})

	q := m.Selection
	matcher := search.NewMatcher(q)

	hits := &wire.Message{Kind: wire.Hits, Shard: m.Shard, More: len(page.Records) == s.MaxPage}
	for _, user := range page.Records {
		if uint64(len(hits.Records)) == m.Limit {
			hits.More = true
			break
		}

		hits.After = []byte(user.ID)
		if matches := search.Matches(matcher, &user); matches && q.Count {
			hits.Users++
		} else if matches {
			hits.Records = append(hits.Records, user)
		}
	}
	return hits
}

// searchIndexes responds to a search by the index on email or group, with all that fits in the page.
func (s *Store) searchIndexes(m *wire.Message) *wire.Message {
	q := *m.Selection
	var fields []string
	for i, name := range shard.IndexNames {
		if shard.HasIndex(s.Indexes, shard.Index(i)) {
			fields = append(fields, name)
		}
	}
	if len(m.Set) == 0 || search.IndexesFor(&q, fields) == nil {
		return &wire.Message{Kind: wire.Error, Code: wire.NoIndex, Text: "the fake has no index for this search"}
	}

	matcher := search.NewMatcher(&q)
	hits := &wire.Message{Kind: wire.Hits}
	for i, at := range m.Set {
		hits.Shard = at
		rest := &wire.Message{Kind: wire.List, Shard: at, Limit: uint64(len(s.Users))}
		if i == 0 { // the cursor applies only to the first shard
			rest.After = m.After
		}

		for _, user := range s.page(rest).Records {
			if matches := search.Matches(matcher, &user); matches && q.Count {
				hits.Users++
			} else if matches {
				hits.Records = append(hits.Records, user)
			}
			if uint64(len(hits.Records)) == m.Limit {
				hits.More, hits.After = true, []byte(user.ID)
				return hits
			}
		}
	}
	return hits
}
