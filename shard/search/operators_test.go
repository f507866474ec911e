package search

import "testing"

func TestOperatorsAreComplete(t *testing.T) {
	taken := map[Op]bool{isInBounds: true}
	for _, o := range Operators {
		switch {
		case taken[o.Op] || o.Op&Caseless != 0:
			t.Errorf("%q has the number %d, which is taken or has the bit Caseless", o.Name, o.Op)
		case o.Family == 0 || o.Since == 0 || (o.test == nil && o.Op != Contains):
			t.Errorf("operator %d %q lacks Family, Since or test", o.Op, o.Name)
		case o.Family == Function && (o.Name == "" || !o.folds):
			t.Errorf("function %d %q lacks Name or folds", o.Op, o.Name)
		}
		taken[o.Op] = true
	}
}
