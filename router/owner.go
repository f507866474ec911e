package router

import "tandem/shard"

// Gate connects a router to the admission control of its owner, which is a gateway or a client.
type Gate struct {
	IsBusy     func() bool // whether the owner has at least BusyFrom requests in flight
	AllowRetry func() bool // takes one retry at a slow or busy node from the budget, and reports whether there was one
}

// Metrics receives a router's measurements. Its functions are called concurrently, and must not block.
type Metrics struct {
	Attempts    func(n float64)     // a get or a write has finished after n attempts
	Retried     func(reason string) // reason is one of RetryReasons
	ViewChanged func(reason string) // reason is one of shard.ViewChangeNames

	LinksUp       func(node string, delta float64)                      // adds to a node's open connections
	LinksRejected func(node string, reason shard.Misfit, delta float64) // adds to its links whose handshake failed
	NodeLeft      func(node string)                                     // its last link has ended
}

// NoMetrics returns Metrics that discard all measurements.
func NoMetrics() Metrics {
	return Metrics{
		Attempts:      func(float64) {},
		Retried:       func(string) {},
		ViewChanged:   func(string) {},
		LinksUp:       func(string, float64) {},
		LinksRejected: func(string, shard.Misfit, float64) {},
		NodeLeft:      func(string) {},
	}
}
