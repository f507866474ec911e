// Package views is the view service: the nodes use Raft to agree on the view of every shard, on the members, and on the
// cluster's protocol version. Step takes a node's Service and an Event, and returns the next Service with the Effects
// that the node must carry out. It wraps etcd's Raft core and has no clock, disk or network. docs/internals/rules.md
// explains the rules that the comments cite.
package views
