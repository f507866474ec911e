// Package lease is the protocol between two neighbouring nodes. They grant each other leases on the shards that both
// hold, and each proposes a view change when its peer fails or should take a shard over.
//
// A node requests leases in a ping, and its peer grants them in a pong. A grant confirms that the peer had not gone on
// without the node when the ping was sent, which is what a response needs (rule R4). The lease that comes with it only
// tells a replica for how long it is worth accepting requests.
//
// A node that is about to exit sends a final ping, its goodbye, so that the peer need not wait for a timeout. A node
// suspends itself while its disk is slow or one of its replica loops hangs. A suspended node lets its peer take over.
//
// The package is pure. Step applies an event to a Session and returns the effects for the node to carry out. Rule
// numbers refer to docs/internals/rules.md.
//
// Read session.go and step.go first. Leases are requested and granted in ping.go. A takeover begins in tick.go, is
// proposed in propose.go, and takes effect in view.go.
package lease
