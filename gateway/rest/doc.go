// Package rest implements the REST interface: routes, handlers, middleware, the console and the OpenAPI description.
//
// # How a PUT travels
//
//  1. routes.go gives the call its request id and its handler.
//  2. handlers.go reads the body, and only then does the deadline begin; api.DecodeUser checks it against the schema,
//     condition.go reads the preconditions.
//  3. shard.ShardOf says which shard the user belongs to, the views who leads it.
//  4. router.Do sends the write to one of the leader's links and waits. After a broken connection, a try without an
//     answer, or a refusal that may pass, it sends the same request id again, until the deadline: at the replica that
//     the router picks. An outcome of any of the tries counts, but for a refusal while an earlier try may yet be done (rule
//     R20).
//  5. A link writes all requests that are waiting in one system call, and hands each answer to who waits for it. A
//     busy gateway holds them for up to 2 ms, until the node answers what was sent before.
//  6. handlers.go makes the response of the outcome; problem.go writes it.
//
// A GET is the same without a body. A count asks a cover of the nodes (shard.Cover) for the counts of its shards; a
// list counts, cuts the page into runs within shards and reads them all at once from the same nodes. Only
// leaders and backups in sync are asked, as few as can be. What a node gives of a shard is of one moment, in one page
// or several, with the number of the shard's users then, which takes the place of its count in the total.
//
// # Clients that read slowly
//
// At most --lists lists are read from the nodes at once. The bytes of a list are reserved until its client has taken
// them (unread.go): lists of at most 256 KiB share a budget of a quarter of --unread-mb, longer ones the rest, first
// come, first served; who gets no reservation before the deadline gets 503 with Retry-After. A client that takes
// nothing for a second, or less than --slow-kb KiB a second, is cut off, so that its reservation is released soon.
// Other answers are small: the system takes them at once. Requests are bounded by --max-connections, 16 KiB of headers
// and 128 KiB of body each, and 10 seconds to arrive. At most 128 bodies of more than 16 KiB are read at once.
package rest
