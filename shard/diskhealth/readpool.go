package diskhealth

import "tandem/shard/internal/base"

// ReadPool is the state of a node's bounded pool of file reads (rule R26). Times are in ns on the node's clock.
type ReadPool struct {
	Places  int   // max concurrent reads
	Busy    int   // reads in flight
	Waiting int   // reads in the queue
	Oldest  int64 // when the oldest read in flight began; 0 if there is none
	Takes   int64 // moving average of the duration of a read
}

const (
	// ReadWithin is the max time in ns that a get may wait for its disk read to begin. It is a little shorter than the
	// gateway's timeout for one attempt.
	ReadWithin = 45 * base.Millisecond

	readAverageOver = 8 // the latest read has a weight of 1/readAverageOver in ReadPool.Takes
	maxQueuedReads  = 1 << 12
)

// AdmitRead reports whether to accept a read that must begin by the time until. A read that is unlikely to begin in
// time is better rejected immediately. If reads hang, the estimate assumes that each will take as long as the oldest
// one has taken so far.
func AdmitRead(p ReadPool, until, now int64) bool {
	takes := p.Takes
	if p.Oldest > 0 {
		takes = max(takes, now-p.Oldest)
	}

	ahead := int64(p.Busy + p.Waiting + 1 - p.Places) // reads that must finish before the new one can begin
	if ahead <= 0 {
		return true
	}
	wait := takes * ahead / int64(p.Places)

	return p.Waiting < maxQueuedReads && wait <= until-now
}

// NoteRead records the duration of a completed read, in ns.
func NoteRead(p ReadPool, took int64) ReadPool {
	p.Takes += (took - p.Takes) / readAverageOver

	return p
}
