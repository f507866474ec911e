package shard

// Auth says whether a cluster requires its gateways to ask for tokens (rule R116).
//
// Invariant: Revision is the Raft index of the last request for a change, as in Private. It is 0 until the first one.
type Auth = struct {
	Revision uint64
	Required bool
}

// LaterAuth returns the more recent of two reports. A node that has been away may still report an earlier one.
func LaterAuth(known, reported Auth) Auth {
	if reported.Revision > known.Revision {
		return reported
	}

	return known
}
