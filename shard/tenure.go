package shard

// Tenure says who has led a shard lately, so that a returning copy can tell whether its last writes were committed
// (rule R95).
type Tenure struct {
	Since       uint64 // the first epoch of the present leader
	Former      int    // the node that led before it
	FormerSince uint64 // the first epoch of that node; equal to Since if no former leader is known
	Unbroken    uint64 // the epoch since which no loss has been accepted
}
