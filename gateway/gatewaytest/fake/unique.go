package fake

import (
	"slices"

	"tandem/shard"
	"tandem/shard/unique"
	"tandem/wire"
	"tandem/wire/peer"
)

// SetConstraints replaces the unique constraints, and has the nodes announce them. Existing users get no reservations.
func (s *Store) SetConstraints(nodes []*Node, list ...shard.Constraint) (revision uint64) {
	announcement := s.ChangeConstraints(list...)
	for _, n := range nodes {
		n.Send(announcement)
	}
	return announcement.Revision
}

// ChangeConstraints replaces the unique constraints, and returns the frame that would tell a gateway.
func (s *Store) ChangeConstraints(list ...shard.Constraint) *wire.Message {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()
	s.constraints = shard.Constraints{Revision: s.constraints.Revision + 1, List: list}

	m := &wire.Message{Kind: wire.Views, Views: WireViews(s.Views), Revision: s.constraints.Revision}
	for _, c := range list {
		m.Constraints = append(m.Constraints, wire.Constraint{Field: c.Field, State: c.State})
	}
	return m
}

// uniqueStep returns the response to a fence, or to the read or write of a reservation. It returns nil for any other
// request.
func (s *Store) uniqueStep(m *wire.Message) *wire.Message {
	id := m.Record.ID
	if m.Op != shard.Fence && !shard.IsReservation(id) {
		return nil
	}

	current, exists := s.reservations[id]
	response := &wire.Message{Kind: wire.Outcome, Result: shard.Missing, Touched: 2, Record: current}
	switch {
	case m.Revision != s.constraints.Revision: // the gateway knows other constraints
		response.Result = shard.Unreserved
	case m.Op == shard.Fence: // voids a token of the user id, and reports whether that user has the value
		token := m.Tokens[0]
		user := s.Users[id]
		s.floors[id+token.Reservation] = max(s.floors[id+token.Reservation], token.LSN)
		if unique.Includes(unique.Gained(s.constraints.List, &shard.Record{}, &user), token.Reservation) {
			response.Result = shard.Taken
		}
	case m.Kind == wire.Get:
		if exists {
			response.Result = shard.Found
		}
	case m.Match.Kind != 0 && !matches(m.Match, current):
		response.Result = shard.Mismatch
	case m.Match.Kind == 0 && exists && !slices.Equal(ownersOf(current), ownersOf(m.Record)):
		response.Result = shard.Exists
	default:
		s.Last++
		next := m.Record
		next.Epoch, next.LSN = 1, s.Last
		s.reservations[id] = next
		return &wire.Message{Kind: wire.Outcome, Result: shard.Updated, Touched: 2, Record: next}
	}
	return response
}

func ownersOf(r shard.Record) []string { return shard.Owners(&r) }

// checkTokens returns the rejection of a write that lacks a valid token for a value that it gives a user, or nil.
func (s *Store) checkTokens(m *wire.Message, before, after shard.Record) *wire.Message {
	for _, v := range unique.Gained(s.constraints.List, &before, &after) {
		reply := shard.Reply{Result: shard.Unreserved, Touched: 2, Record: shard.Record{ID: v.Reservation}, Field: v.Field}
		isValid := func(t shard.Token) bool {
			return t.Reservation == v.Reservation && t.LSN > s.floors[after.ID+t.Reservation]
		}

		if v.Reservation == "" {
			reply.Result = shard.WrongType
		}
		if m.Revision != s.constraints.Revision || !slices.ContainsFunc(m.Tokens, isValid) {
			rejection := &wire.Message{Kind: wire.Outcome}
			peer.SetOutcome(rejection, &reply)
			return rejection
		}
	}
	return nil
}
