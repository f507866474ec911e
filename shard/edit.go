package shard

// Edit computes an attribute from its stored value. Package edit checks and applies it.
type Edit struct {
	Op    EditOp
	Path  string // a search.Path
	Value string // JSON in normal form: a number for Increment, and otherwise an array of elements
}

// EditOp is the operation of an Edit.
type EditOp = uint8

// The operations. Their numbers are part of the wire protocol. An update applies them in this order, so that it can
// respell an element of an array that ignores case.
const (
	Increment EditOp = iota
	Remove           // removes all elements that equal one of the given ones
	Add              // appends the elements that an array lacks
)

// EditNames has the name of each EditOp, as in the body of an update.
var EditNames = []string{Increment: "increment", Remove: "remove", Add: "add"}

// MaxEdits limits the edits of one write. Each rewrites the attributes, while the shard's other writes wait.
const MaxEdits = 64

// Term is one test of a user. A list of terms is a branching program: Then or Else says how many terms to advance, and
// 0 rejects the user. Reaching the end selects it. So appending two lists requires both, and no nesting is left.
type Term = struct {
	Field      string // one of search.Fields, or an attribute's search.Path; "" for search.Contains
	Op         uint8  // a search.Op
	Value      string // a JSON string, number or boolean in normal form; a time is a number of ms since 1970
	Then, Else uint64
}
