package main

import (
	"log/slog"
	"time"

	"golang.org/x/time/rate"

	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/certs"
	"tandem/wire/proc"
)

// wiring connects the gateway's loops and handlers: settings and channels. None of them changes after the start.
type wiring struct {
	Config         config
	Layout         shard.Layout
	Members        []member
	Mine           shard.Greeting     // what this gateway says of itself, but for its cluster's incarnation
	Views          chan viewSet       // a cell; see currentViews
	ViewReports    chan viewReport    // what nodes say the views are
	ClusterReports chan clusterReport // and of which cluster they are
	Outages        chan outage        // why there is no connection to them
	Links          [][]*linkHandle    // by node: its connections
	Lists          chan struct{}      // has an element for each list under way
	Reservations   chan<- reservation
	Watches        chan watch      // who wants overviews of the cluster
	Bodies         chan struct{}   // has an element for each large body that is being read
	Clients        chan clients    // a cell: what is known of the clients' addresses; nil without limits for them
	Batches        chan struct{}   // has an element for each batch that is being read or served
	Gate           chan admit.Gate // a cell: what is in flight and what waits
	Intake         *intake         // nil lets new requests pass freely
	Waves          chan *wave      // of batches, whose memory may be used again
	Metrics        metrics
	Names          []proc.Names  // by node: where it is dialled
	Failures       *rate.Limiter // of the log's lines about single requests
	Certs          certs.Source  // with which nodes are dialled
	Slow           *rate.Limiter // of those about slow ones
	HasKeys        chan struct{} // closed when the keys of JWTs have been read for the first time
	Draining       chan struct{} // closed when a planned stop begins
	Audit          *auditing     // nil without an audit log
	Traces         *tracing      // nil while no collector is named
	Log            *slog.Logger
}

// linkHandle is where one connection's loop is reached, and where it hands over what its node says the views are.
type linkHandle struct {
	Name        string        // of the node
	Tick        time.Duration // a tick of the connection
	In          chan request
	State       chan chan<- linkState
	Nudge       chan struct{} // has an element when a view has changed in which the node is concerned
	ViewReports chan<- viewReport
}

// linkState is what a connection's loop says about itself.
type linkState struct {
	Up      bool
	Reason  string
	Refused shard.Misfit // in what the two sides do not fit, if that is the reason
	Lacks   string       // what the node lacks, as it says itself; "" if nothing
}

// request is a frame to send, and where its answer goes; reply has a place for the one answer, so the loop never waits.
// Several tries may share a message: nobody changes it. Its deadline is in ns on this machine's boot-time clock.
type request struct {
	message    *wire.Message
	conditions *preconditions // of a write, which the link adds to the message; may be nil
	reply      chan reply
	try        try
	to         replyTo
	progress   chan<- struct{} // of a list, one place: gets an element when a part of its answer has come
	pages      []wire.Record   // that part
	written    int64           // when its frame was, in ns on the boot-time clock
}

// try is when a try was made, and until when a node may still begin what it asks; both in ns on the boot-time clock.
type try struct{ sent, until int64 }

// replyTo says whose try a request is: the place of its inquiry in a wave, and the side that is asked.
type replyTo struct{ inquiry, side int }

// reply is the answer to a request, or why there is none.
type reply struct {
	message   *wire.Message
	tagSuffix string // of the cluster that the message is from
	err       error
	try       try     // of the request
	to        replyTo // likewise
}
