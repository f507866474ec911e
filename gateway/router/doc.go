// Package router sends reads and writes to the nodes that hold their shards. It keeps the connections, follows the
// views, and retries until the deadline.
//
// # Which cluster
//
// A name and settings do not tell two clusters apart, and an address may come to belong to a node of another one. So
// every node says in its welcome to which incarnation of its cluster it belongs, and shard.ChooseCluster decides by
// what all of them have said (cluster.go): what more than half say is served; before that nothing, for a second, and
// then what the most of those say that were heard, if it is the only such. A choice stays until more than half say
// something else: then the cluster was made anew, and the views of the former one are forgotten. --incarnation decides
// instead. A connection to a node of any other incarnation carries no request, none of its views is believed, and it is
// dialled on and named as refused, here and there. So that a node which refuses this gateway can still be heard, every
// second greeting does not name the incarnation that is served.
//
// # Views, and what becomes of a request when a node dies
//
// The gateway begins with the views that a cluster is bootstrapped with. Each node tells it the views after its welcome
// and whenever one has changed; of each shard the one with the highest epoch counts (view.go). The view set is in a
// cell, a channel of one element, which readers take out and put back. Nothing rests on its being new: a replica that
// does not lead a shard passes the request on to the one that does, or says that it cannot, and then the shard's other
// replica is asked. So a gateway that is cut off from a leader is served all the same, by way of its backup.
//
// A leader that dies is replaced in some 150 ms, within the deadline of the requests that were waiting for it:
//
//	ms    leader   backup       the gateway
//	0     dies                  its connection breaks, or is silent: a try ends after --try (50 ms)
//	50             passes on,   asks the other replica, then both in turn, with pauses of 5 to 15 ms
//	               or refuses
//	90                          no pong: the connections to the dead leader are given up, what waits there fails
//	                            at once
//	150            takes over   is told the new view, and looks for it every 10 ms: asks the new leader at once
//	152            answers      the outcome, under the request id of the first try
//	240                         the deadline: 503 with Retry-After, and the last reason that tells something
//
// When both replicas say that they could not answer for 1.5 s, or there has been no connection to them for as long,
// the 503 comes at once, and does not speak of the deadline.
//
// At most two tries of a request are under way at a node, so a node that hangs is not sent ever more. A count or a list
// leaves out a node that has said nothing for a third of its time, and of one that refuses only the shards that it
// refuses, and asks another cover; when there is none, it waits for newer views, unless those that are missing have
// been away or stuck for 1.5 s.
//
// Names of nodes are looked up in the background, and a node is dialled where it was reached last while its name is not
// known to stand for another address; package wire/proc has that, and keeps the log from holding anybody up.
//
// A connection that says nothing for --silence (80 ms) although an answer is due is given up and dialled again, with
// pauses of at most 50 ms (rule R19). A view that changes nudges the connections to the two nodes concerned: one that
// is up has to answer a ping, one that waits to be dialled is dialled at once.
//
// The log says once that there is no connection to a node, for all connections to it and all dials that fail until it
// is back; a node that is refused is named again every 10 s, for an operator must act (outage.go).
//
// A 503 says that a write may have been done, unless every try was refused before it could be: no connection, a full
// queue, a deadline that had passed. That is said of all tries, the reason is of one.
//
// # Overload
//
// Links read their replies out of turn (hurry.go). A tick or a try's timer that fires late shows that the gateway
// itself has stalled, and does not count against the node.
//
// Without retry budget, a retry at a slow or busy node is put off. Retries after a broken connection, a refusal to
// serve or a new view are free, so failover does not depend on it.
package router
