// Package status collects the state of a node's replicas, repairs and disk, for the text commands and the metrics. Its
// loops check whether the node is ready and log the progress of repairs.
package status
