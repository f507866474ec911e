// Package fake provides in-process nodes for tests. They speak the wire protocol and share one in-memory store.
package fake
