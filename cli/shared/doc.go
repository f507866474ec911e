// Package shared has the parts of the command line that the gateway's binary needs: the aggregator, which tandem also
// offers, and the health checks. It imports nothing else of cli, so the gateway does not link the tools' libraries.
package shared
