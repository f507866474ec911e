package lease

import "tandem/shard"

// After a power failure, a WAL may end in a block with a bad checksum. That write was either interrupted, or
// acknowledged and then garbled. Only the shard's second disk can tell, so the replica is doubtful, and does not lead
// until the logs are compared (rule R102).

// staysDoubtful reports whether a replica's doubt lasts into the view v. A backup that is readmitted has been repaired.
// If the leader is alone, it has nothing to compare with, and its backup cannot take over.
func staysDoubtful(s *Share, v shard.View, self int) bool {
	wasOutOfSync := s.Known && s.View.Backup == self && !s.View.InSync
	readmitted := wasOutOfSync && v.InSync
	canCompare := shard.HasRole(v, self) && !shard.Alone(v)

	return s.Doubtful && canCompare && !readmitted
}

// compareEnds compares the logs of a restarted node with those that the peer's ping reports. A log that is at least as
// long is no longer doubtful. If a leader's is longer, its backup has lost writes (rule R24).
func compareEnds(p *Session, e *Event) {
	if ignoresPing(p, e) {
		return
	}

	for i := range p.Shares {
		s := &p.Shares[i]
		for _, last := range e.LastEntries {
			if last.Shard != s.Shard || last.Epoch != s.View.Epoch {
				continue
			}

			order := shard.ComparePositions(last.At, s.Last)
			s.Doubtful = s.Doubtful && order > 0
			if s.Restarted && order < 0 {
				s.Lacked = s.Last
			}
		}
	}
}
