package fake

import (
	"sort"
	"time"

	"tandem/shard"
	"tandem/wire"
)

// logWrite records a write for the change feed. All shards share the LSN counter Last, so the LSNs of one shard are not
// consecutive.
func (s *Store) logWrite(result uint8, user shard.Record) {
	at, _ := shard.ShardOf(s.Layout, user.ID)
	s.Logs[at] = append(s.Logs[at], shard.Entry{Result: result, ID: user.ID, Name: user.Name, Email: user.Email,
		Group: user.Group, Epoch: user.Epoch, LSN: user.LSN, Wall: time.Now().UnixMilli(),
		Attributes: user.Attributes, Created: user.Created, Updated: user.Updated})
}

// Expire discards the logged writes, as if their retention had expired. A feed that has not read them finds a gap.
func (s *Store) Expire() {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()
	for at, log := range s.Logs {
		s.Trimmed[at] = log[len(log)-1].LSN
	}
	clear(s.Logs)
}

// trim discards the logged writes, and makes every shard's log continue after the LSN Last.
func (s *Store) trim() {
	for at := range s.Layout.Shards {
		s.Trimmed[at] = s.Last
	}
	clear(s.Logs)
}

// changes returns the named node's response to a Changes frame, with at most MaxPage writes for each shard.
func (s *Store) changes(name string, m *wire.Message) *wire.Message {
	response := &wire.Message{Kind: wire.Events}
	for _, c := range m.Cursors {
		log := s.Logs[int(c.Shard)]
		oldest := shard.Position{Epoch: 1, LSN: s.Trimmed[int(c.Shard)]}
		run := wire.Run{Shard: c.Shard, From: c.After, Horizon: oldest}
		if len(log) > 0 {
			run.Horizon.LSN = log[len(log)-1].LSN
		}

		switch c.Origin {
		case shard.FromNow:
			run.From = run.Horizon
		case shard.FromOldest:
			run.From = oldest
		}

		switch rejection := s.checkRole(name, &wire.Message{Kind: wire.List, Shard: c.Shard}); {
		case rejection != nil:
			run.State = shard.ChangesUnavailable
			response.Text = rejection.Text
		case run.From.Epoch != 1 || run.From.LSN > run.Horizon.LSN:
			run.State = shard.ChangesDiverged
		case run.From.LSN < oldest.LSN:
			run.State = shard.ChangesExpired
		default:
			log = log[sort.Search(len(log), func(i int) bool { return log[i].LSN > run.From.LSN }):]
			run.Count = uint64(min(len(log), s.MaxPage))
			response.Entries = append(response.Entries, log[:run.Count]...)
		}
		response.Runs = append(response.Runs, run)
	}

	return response
}
