// Package indexing lets an operator list, create and drop a cluster's indexes. It sends the text commands of package
// indexes, and projects the space that an index needs. The replicas build an index by themselves, so any gateway can
// report on that, and a restart loses nothing.
package indexing
