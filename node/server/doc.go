// Package server accepts connections, checks their certificates and handshakes, and serves the wire protocol. It hands
// text connections to package admin.
//
// A connection has a reader, which passes requests to the replica loops, and a sender, which writes all waiting
// responses in one system call. A list runs in a goroutine of its own, and reads each page while the previous one is
// being sent. A registry loop tracks the open connections.
//
// # Limits
//
// The memory that clients can make a node use is bounded, per connection and in total:
//
//	requests in flight   1,024 per connection, each until its response is sent; at the limit, reading pauses
//	connections          --max-connections
//	incoming frames      24 KiB for the handshake, 64 KiB from gateways, 1 MiB from nodes; a 32 KiB read buffer each
//	buffered responses   64 KiB per connection; beyond that up to --buffered-per-conn-mb, and half of --buffered-mb in
//	                     total. A connection that exceeds this, or reads nothing for 2 s, is closed
//	list pages           --buffered-per-conn-mb per connection, and the other half of --buffered-mb in total. A list that
//	                     waits 200 ms for a slot is rejected as busy
//	text commands        4 with long responses at a time; LIST returns at most 1 MiB of users
//	WATCH                16 connections, each with 1,024 queued lines and 1,000 lines a second
//	request-id windows   64 MiB per shard; beyond that its leader rejects writes as busy
//	row caches           32 MiB, or a quarter of --cache-mb if that is set
//	relayed requests     512 per peer
//
// STATUS shows the current usage. None of these limits ever blocks a replica loop or the lease loop.
package server
