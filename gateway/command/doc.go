// Package command has the parts of the command line that the gateway's binary needs: the aggregator, which tandem also
// offers, and the health checks.
package command
