package shard

// Tenure says who has led a shard lately, so that a returning copy can tell whether its last writes were committed
// (rule R95). The numbers are epochs. It is zero before capability.Tenures.
type Tenure struct {
	Since       uint64 // the present leader's first
	Former      int    // the node that led before it
	FormerSince uint64 // that node's first; equal to Since if none is known
	Unbroken    uint64 // no loss was accepted from this one on
}
