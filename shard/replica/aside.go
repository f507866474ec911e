package replica

// Worth says what a copy that is set aside may have that the cluster lacks.
type Worth uint8

// The values of Worth.
const (
	Uncertain Worth = iota // possibly acknowledged writes: it is corrupt, was a last copy, or a loss was accepted
	Leftover               // nothing suggests that it has an acknowledged write
	Proof                  // committed writes whose loss nobody has accepted; it stays until an operator decides (rule R95)
)
