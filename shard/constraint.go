package shard

import "tandem/internal/capability"

// MaxConstraints is how many fields can be unique. Each adds a write to a create.
const MaxConstraints = 8

// earlyMaxConstraints is the limit before capability.ConstraintOptions.
const earlyMaxConstraints = 4

// MaxConstraintNames is how many constraints a gateway can be told of. A field has several while its options change.
const MaxConstraintNames = 4 * MaxConstraints

// MaxElements is how long an array under a constraint with the option Each can be.
const MaxElements = 16

// ConstraintState says how far a constraint can be relied on. Writes need tokens in every state.
type ConstraintState = uint8

// The states of a constraint.
const (
	Checking ConstraintState = iota + 1 // some users may have no reservation, or share a value (rule R71)
	Verified                            // every value is reserved for its only holder, so lookups may use reservations
	Dropping                            // some leader may still serve lookups (rule R72)
)

// ConstraintStateNames has the name of each state.
var ConstraintStateNames = [...]string{Checking: "checking", Verified: "verified", Dropping: "dropping"}

// Constraint makes the values of a field unique. A gateway knows only Field and State.
type Constraint struct {
	Field string // its name: the field and any options
	State ConstraintState

	Since     uint64 // the revision in which the current check or drop began
	AfterLoss bool   // the check began because writes were lost
	Waiting   []int  // the shards that have yet to confirm the check or the drop, in order
}

// Constraints are a cluster's unique constraints. The value is immutable.
//
// Invariant: Revision grows whenever anything but a Waiting changes. It is 0 until the first constraint is created.
// List is sorted by field. A field has several constraints while its options change, the oldest first (rule R89).
type Constraints struct {
	Revision uint64
	List     []Constraint
}

// ConstraintOn returns the constraint with a name, or the zero value.
func ConstraintOn(c *Constraints, name string) Constraint {
	for i := range c.List {
		if c.List[i].Field == name {
			return c.List[i]
		}
	}

	return Constraint{}
}

// VersionToAdd returns the protocol version that a cluster needs to create a constraint. ok is false if too many other
// fields are unique.
func VersionToAdd(all *Constraints, name string) (version uint64, ok bool) {
	fields := map[string]bool{FieldOf(name): true}
	for _, c := range all.List {
		fields[FieldOf(c.Field)] = true
	}
	exists := ConstraintOn(all, name).State != 0
	ok = len(fields) <= MaxConstraints && (exists || len(all.List) < MaxConstraintNames)

	switch {
	case HasOption(name, Each):
		return capability.UniqueElements, ok
	case name == FieldOf(name) && len(fields) <= earlyMaxConstraints:
		return capability.Unique, ok
	}

	return capability.ConstraintOptions, ok
}
