// Package status queries the text ports of the nodes. It builds the cluster overview, with findings and advice, and
// collects the progress of purges.
package status
