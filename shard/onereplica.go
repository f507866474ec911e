package shard

import "slices"

// OneReplica measures how long shards had no backup in sync, according to the views that one process has learned.
// Measuring begins when the process first learns the views, so time during which it was down is not counted. Times are
// in nanoseconds.
type OneReplica struct {
	// Observed is the time since this process first learned the views.
	Observed int64
	// Any is the part of Observed in which at least one shard of the cluster had no backup in sync. Every node
	// measures the same quantity, so it must not be added up over nodes.
	Any int64
	// Led is the time without a backup in sync, added up over the shards that this node led. A shard has one leader, so
	// the sum over nodes counts nothing twice. Led is in seconds, because a sum in ns over 1,024 shards would overflow
	// in 104 days.
	Led float64

	known bool  // whether this process has learned any views yet
	at    int64 // the time up to which the counters are complete
	any   bool  // some shard has no backup in sync now
	led   int   // how many shards this node now leads without a backup in sync
}

// OneReplicaAt returns the counters at a later time, given that the views have not changed.
func OneReplicaAt(c OneReplica, now int64) OneReplica {
	if !c.known || now <= c.at {
		return c
	}

	elapsed := now - c.at
	c.at = now
	c.Observed += elapsed
	c.Led += float64(c.led) * float64(elapsed) / second
	if c.any {
		c.Any += elapsed
	}

	return c
}

// OneReplicaAfter advances the counters to now, and records the new views that node number self has just learned.
func OneReplicaAfter(c OneReplica, views []View, self int, now int64) OneReplica {
	if !c.known {
		c.at = now
	}
	c = OneReplicaAt(c, now)

	c.known = c.known || len(views) > 0
	c.any = slices.ContainsFunc(views, func(v View) bool { return !v.InSync })
	c.led = UnderReplicated(views, self)

	return c
}
