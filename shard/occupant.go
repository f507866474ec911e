package shard

import "fmt"

// Occupant is the identity that the process at some address reports. A field is zero if the process does not know its
// value yet.
type Occupant struct {
	Name, Cluster string
	Incarnation   string
	Shards        int
}

// ForeignData is the result of WrongOccupant for a node that differs only in its cluster's incarnation.
const ForeignData = "its data directory belongs to another cluster of the same name"

// WrongOccupant returns why the node found at an address is not the expected one, or "" if it is.
func WrongOccupant(found, expected Occupant) string {
	switch {
	case found.Name == "":
		return "it is not a Tandem node"
	case found.Name != expected.Name:
		return fmt.Sprintf("it is node %.64q", found.Name)
	case found.Cluster != "" && found.Cluster != expected.Cluster:
		return fmt.Sprintf("it runs with --cluster %.64q, expected %q", found.Cluster, expected.Cluster)
	case found.Shards != 0 && found.Shards != expected.Shards:
		return fmt.Sprintf("it runs with --shards %d, expected %d", found.Shards, expected.Shards)
	case found.Incarnation != "" && expected.Incarnation != "" && found.Incarnation != expected.Incarnation:
		return ForeignData
	}

	return ""
}
