// Package status queries the text ports of the nodes. It builds the cluster overview, with findings and advice, and
// collects the progress of purges.
//
// One goroutine builds overviews for all subscribers, and only while there are any, so the load on the nodes does not
// grow with the number of open consoles.
package status
