package shard

import (
	"errors"
	"fmt"
)

// ErrChange means that the parts of a write contradict each other.
var ErrChange = errors.New("invalid write")

// CheckChange returns an ErrChange unless a write of a user has a form that a gateway can produce. CheckID, CheckText
// and package attributes check its values, and the leader checks the size of the resulting user.
func CheckChange(c *Change) error {
	var allowed uint8 = ErasesPrivate
	switch c.Op {
	case Update:
		allowed |= HasName | HasEmail | HasGroup | HasAttributes
	case Replace:
		allowed |= HasCreated
	}

	switch {
	case c.Request == RequestID{}:
		return fmt.Errorf("%w: expected a request id, without which it cannot be retried safely", ErrChange)
	case c.Fields&^allowed != 0:
		return fmt.Errorf("%w: expected field bits within %#x for operation %d, found %#x", ErrChange, allowed, c.Op,
			c.Fields)
	case c.Op == Update && (c.Fields&HasAttributes != 0) != (c.Attributes != ""):
		return fmt.Errorf("%w: expected a patch of the attributes together with its field bit", ErrChange)
	case c.Created != 0 && c.Fields&HasCreated == 0:
		return fmt.Errorf("%w: only a replace with the field bit for it can set the creation time", ErrChange)
	case c.Op == Delete && (c.Name != "" || c.Email != "" || c.Group != 0 || c.Attributes != ""):
		return fmt.Errorf("%w: a delete takes only the id", ErrChange)
	}

	return nil
}
