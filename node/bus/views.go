package bus

import (
	"tandem/shard"
	"tandem/shard/views"
)

const mailQueue = 1 << 10 // messages of view services that wait, in and out

// ViewService holds the channels of the view service. Except on Connections and Inspect, senders never block: Raft
// messages, proposals and joins are dropped when a queue is full, and repeated.
type ViewService struct {
	In chan []byte // messages of other nodes' view services
	// repeated every 20 ms, and when Elected says so, until the cluster state shows the outcome
	Proposals chan []shard.Proposal
	Joins     chan PeerProcess // of members and of stores that are none
	// connections to other nodes that stand or broke: whoever tells waits, as nothing is sent before it is known
	Connections chan PeerConnection
	Unhealthy   chan string // one slot, the newest wins: why the disk is slow or full, "" while it is healthy
	Inspect     chan chan<- ViewsReport

	Out     []chan []byte      // by node, for its view service; the link there empties it
	States  []chan views.State // one slot each, the newest wins: one for each loop that follows the views
	Elected []chan struct{}    // one slot each: there is a new Raft leader
	Saved   chan struct{}      // from the disk, one slot
	Initial views.Service      // what the loop starts with
}

// NewViewService makes the channels for a view service, with followers loops that are told of cluster states and
// elections.
func NewViewService(c views.Service, followers int) *ViewService {
	d := &ViewService{In: make(chan []byte, mailQueue), Proposals: make(chan []shard.Proposal, 64),
		Joins: make(chan PeerProcess, 16), Connections: make(chan PeerConnection), Unhealthy: make(chan string, 1),
		Inspect: make(chan chan<- ViewsReport), Saved: make(chan struct{}, 1), Initial: c}
	for range c.Layout.Nodes {
		d.Out = append(d.Out, make(chan []byte, mailQueue))
	}
	for range followers {
		d.States, d.Elected = append(d.States, make(chan views.State, 1)), append(d.Elected, make(chan struct{}, 1))
	}
	return d
}

// PeerProcess is a process of a store that greets this node; without a start it is only there. One that Participates has
// judged which start of its store this node knows.
type PeerProcess struct {
	Member       uint64
	Start        views.Start
	Participates bool
}

// PeerConnection reports that a control connection is up or down. Known is the latest start of this store that the peer
// knows. Checked is closed once that is verified, and never if this store is a stale copy.
type PeerConnection struct {
	Node    int
	Known   views.Start
	Up      bool
	Checked chan<- struct{}
}

// ViewsReport is what the view service says about itself.
type ViewsReport struct {
	State     views.State
	Member    uint64 // this node's store
	Lead      uint64 // member id of the Raft leader, 0 while none is known
	Term      uint64
	Unhealthy string        // why the node stays out of Raft; "" while it does not
	Known     []views.Start // by node: the newest start of its member that is known here
}

// InspectViews asks the view service how it is.
func InspectViews(peers *Peers) ViewsReport {
	reply := make(chan ViewsReport, 1)
	peers.Views.Inspect <- reply
	return <-reply
}
