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

// resolveDoubts ends the doubt of each replica whose log is at least as long as the one that the peer's ping reports.
func resolveDoubts(p *Session, e *Event) {
	if ignoresPing(p, e) {
		return
	}

	for i := range p.Shares {
		s := &p.Shares[i]
		if !s.Doubtful {
			continue
		}

		for _, last := range e.LastEntries {
			if last.Shard == s.Shard && last.Epoch == s.View.Epoch {
				s.Doubtful = shard.ComparePositions(last.At, s.Last) > 0
			}
		}
	}
}
