// Package healthcheck implements "node --health" and "node --caught-up", which query a running node.
package healthcheck
