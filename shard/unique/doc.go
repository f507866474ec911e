// Package unique decides the steps that keep values unique across shards, by the rules from R68 on in
// docs/internals/rules.md.
//
// A [Job] is one piece of work that spans several shards: a write, a lookup, the check of one user's value, or the
// removal of one stale reservation. [Step] takes the responses to the job's last round of requests, and returns its
// next round or its result. The caller only sends the requests: a gateway's router, a node, or the simulator. A job may
// be abandoned at any point, and any of its requests may be lost, delayed or repeated.
package unique
