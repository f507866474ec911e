// Package links keeps a node's connections to the other nodes.
//
// Each peer has a data connection, for replication and for requests that are relayed to their leader. Lease pings and
// Raft messages use a separate control connection, so that they never queue behind data. [RunRejections] tracks and
// logs failed handshakes in both directions.
package links
