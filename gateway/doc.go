// Command gateway serves users over REST and speaks the wire protocol to the nodes. It stores no data, so any number
// of gateways can serve one cluster.
//
// This package reads the settings, and starts, reloads and stops the packages below it. A request arrives through
// front, is handled by rest, waits for its turn in admission, and reaches a node through router. The aggregator's
// command and the health check are in gateway/command.
package main
