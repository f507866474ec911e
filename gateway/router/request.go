package router

import (
	"time"

	"tandem/gateway/api"
	"tandem/wire"
)

// Link is where one connection's loop is reached, and where it hands over what its node says the views are.
type Link struct {
	Name        string        // of the node
	Tick        time.Duration // a tick of the connection
	In          chan request
	State       chan chan<- api.NodeHealth
	Nudge       chan struct{} // has an element when a view has changed in which the node is concerned
	ViewReports chan<- viewReport
}

// request is a frame to send, and where its answer goes; reply has a place for the one answer, so the loop never waits.
// Several tries may share a message: nobody changes it. Its deadline is in ns on this machine's boot-time clock.
type request struct {
	message    *wire.Message
	conditions *api.Preconditions // of a write, which the link adds to the message; may be nil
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
