// Package reserve runs the jobs of package unique on a node: it checks new constraints by walking the users of the
// shards that the node leads, and sweeps stale reservations. Requests for other nodes' shards go through the relay of
// the link to their leader.
package reserve
