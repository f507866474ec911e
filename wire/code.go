package wire

// Code classifies an error frame.
type Code uint8

// The error codes. A gateway may retry after any code from NotLeader to AnswerLost.
const (
	BadFrame         Code = iota + 1 // the frame is malformed; the connection is closed
	WrongVersion                     // handshake: no common protocol version
	WrongCluster                     // handshake: different cluster name
	WrongIncarnation                 // handshake: same cluster name, but a separately bootstrapped cluster
	WrongRing                        // handshake: different nodes, or the same nodes in a different order
	WrongShards                      // handshake: different number of shards
	_                                // unused
	WrongName                        // handshake: the node's name is not in the ring, or is the receiver's own
	WrongStore                       // handshake: the node's store has been replaced by another
	BadRequest                       // a field has an invalid value
	NotLeader                        // this node does not lead the shard
	NotHere                          // this node has no replica of the shard
	Unavailable                      // the shard cannot be served now; Text gives the reason
	Overdue                          // the deadline passed before the leader gave the write an LSN
	Busy                             // too many requests are waiting
	Disk                             // this node cannot write to its disk
	Stuck                            // the shard has been unavailable so long that retrying at this node is pointless
	AnswerLost                       // the leader's response to a relayed request was lost; a write may take effect
	WrongCertificate                 // handshake: a certificate is missing, invalid, or for another role or name
	NoIndex                          // the filter needs an index that the cluster does not have
	Backfilling                      // this replica is still building the index; the other replica may have it
	TooMany                          // too many users of one shard have the filter's email, or are in a search's index
	Unsupported                      // the request needs a protocol version that the cluster has not activated
	Outdated                         // the node may know of later views than a count's survey names
)
