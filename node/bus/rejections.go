package bus

import (
	"time"

	"tandem/shard"
)

// Rejection describes a rejected handshake. An empty Mismatch means that the peer is now accepted.
type Rejection struct {
	Peer        string // role and name of the other side
	Mismatch    shard.Misfit
	Text        string
	ByPeer      bool // the peer rejected this node, rather than the reverse
	At          time.Time
	LoggedAt    time.Time
	SinceLogged int // rejections of this peer since LoggedAt
}

// Rejections lists the peers whose handshakes are currently being rejected, in either direction.
type Rejections struct {
	Reasons map[string]string // why the handshake was rejected, by peer
	// Replaced holds the peer's message if a peer has reported that another store has replaced this node's store.
	Replaced string
}

// RecordRejection reports a rejection without blocking. The report is dropped if the queue is full, which is harmless
// because a rejected peer retries.
func RecordRejection(rejected chan<- Rejection, r Rejection) {
	Offer(rejected, r)
}
