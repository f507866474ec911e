package search

import (
	"slices"
	"strconv"
	"strings"

	"tandem/shard/attributes"
)

// Clause is a condition of a query, or a group of clauses.
type Clause struct {
	Terms []Term // a condition holds if one of these does; the first has its field, and none has jumps

	Operands []*Clause // a group holds if all of these do,
	Any      bool      // or if one does

	Not bool

	array  string   // the path of which one element must satisfy all operands, if Program has added this group
	nested []usage  // of the conditions in it whose paths could pass through an array
	apart  []string // the arrays of which it chooses an element for itself
	size   int      // the number of its terms and those of its operands
}

// usage is the path of a condition, and whether the condition excludes values instead of asking for them.
type usage struct {
	path     string
	excludes bool
	value    string // the only one that it tests for, with = or != and outside any OR; otherwise ""
}

// placement is a clause with what the groups around it decide.
type placement struct {
	*Clause
	holds, fails *Clause  // where to continue
	chosen       []string // the arrays of which they have chosen an element
}

// Program returns the terms for a clause, which it rearranges.
//
// Conditions that an AND joins, on different keys below one path, must hold for the same element if the user has an
// array there. So they are moved together, behind a term with the operator Element:
//
//	a.b=1 AND group=7 AND a.c=2    becomes    Element of a (a.b=1 AND a.c=2) AND group=7
func Program(root *Clause) (terms []Term) {
	collectUsages(root)

	// List the clauses, each before its operands.
	selected, rejected := &Clause{}, &Clause{}
	placed := []placement{{Clause: root, holds: selected, fails: rejected}}
	for i := 0; i < len(placed); i++ {
		p := placed[i]
		p.chosen = slices.DeleteFunc(slices.Clone(p.chosen), func(path string) bool { return isApart(p.Clause, path) })
		if p.array != "" {
			p.chosen = append(p.chosen, p.array)
		}

		// Parentheses around an AND change nothing, unless they set it apart.
		for j := 0; j < len(p.Operands) && !p.Any && p.array == ""; j++ {
			group := p.Operands[j]
			if group.Terms != nil || group.Any {
				continue
			}
			group.apart = contrasted(joinedArrays(group.Operands, nil), group, p.Operands)
			if group.apart == nil && !group.Not {
				p.Operands = slices.Replace(p.Operands, j, j+1, group.Operands...)
				j--
			}
		}
		for !p.Any && len(p.Operands) > 1 && root.nested != nil {
			arrays := joinedArrays(p.Operands, p.chosen)
			if arrays == nil {
				break
			}
			p.Operands = enclose(p.Operands, arrays)
		}

		placed = slices.Insert(placed, i+1, placeOperands(p)...)
	}

	// A jump is the distance to the term to test next. Jumps only lead forward, so start at the end.
	remaining := map[*Clause]int{selected: 0} // the number of terms from a clause on
	for _, p := range slices.Backward(placed) {
		for _, operand := range p.Operands {
			p.size += operand.size
		}
		if p.array != "" {
			p.Terms, p.holds = []Term{{Field: p.array, Op: Element, Value: strconv.Itoa(p.size)}}, p.Operands[0]
		} else if p.Not {
			p.holds, p.fails = p.fails, p.holds
		}

		for i, t := range slices.Backward(p.Terms) {
			here := len(terms) + 1
			remaining[rejected] = here // which makes the distance 0
			t.Then, t.Else = uint64(here-remaining[p.holds]), uint64(here-remaining[p.fails])
			if i+1 < len(p.Terms) { // the condition's next term may hold instead
				t.Else = 1
			}
			terms = append(terms, t)
		}
		p.size += len(p.Terms)
		remaining[p.Clause] = len(terms)
	}
	slices.Reverse(terms)

	return terms
}

// collectUsages sets the usages of a clause and of all within it. It replaces each group of one clause with that.
func collectUsages(root *Clause) {
	all := []*Clause{root}
	for i := 0; i < len(all); i++ {
		all = append(all, all[i].Operands...)
	}

	for _, c := range slices.Backward(all) {
		if c.Terms != nil && strings.Contains(c.Terms[0].Field, PathSeparator) {
			t := c.Terms[0]
			c.nested = []usage{{path: t.Field, excludes: comparisonOf(t.Op) == NotEqual}}
			if len(c.Terms) == 1 && (t.Op == Equal || t.Op == NotEqual) {
				c.nested[0].value = t.Value
			}
		}
		for _, operand := range c.Operands {
			c.nested = append(c.nested, operand.nested...)
		}
		for i := range c.nested {
			c.nested[i].excludes = c.nested[i].excludes != c.Not
			if c.Any {
				c.nested[i].value = ""
			}
		}

		if len(c.Operands) == 1 {
			only := c.Operands[0]
			*c = Clause{Terms: only.Terms, Operands: only.Operands, Any: only.Any, Not: only.Not != c.Not, nested: c.nested}
		}
	}
}

// placeOperands says where each operand of a group continues.
func placeOperands(group placement) (operands []placement) {
	if group.Not {
		group.holds, group.fails = group.fails, group.holds
	}

	for i, operand := range group.Operands {
		p := group
		p.Clause = operand
		switch {
		case i+1 == len(group.Operands): // it decides the group
		case group.Any:
			p.fails = group.Operands[i+1]
		default:
			p.holds = group.Operands[i+1]
		}
		operands = append(operands, p)
	}

	return operands
}

// joinedArrays returns, in order, the paths below which several operands of an AND test different keys, except for
// those that are chosen already. Mere exclusions do not count: they are meant for all elements.
func joinedArrays(operands []*Clause, chosen []string) (arrays []string) {
	type tests struct {
		firstOperand                   *Clause
		firstKey                       string
		manyOperands, manyKeys, asking bool
	}
	below := map[string]tests{}

	for _, operand := range operands {
		for _, u := range operand.nested {
			keys := strings.SplitN(u.path, PathSeparator, attributes.MaxDepth+1) // no user has a longer path
			for n := 1; n < len(keys); n++ {
				path := strings.Join(keys[:n], PathSeparator)
				if isApart(operand, path) {
					break
				}

				t := below[path]
				if t.firstOperand == nil {
					t.firstOperand, t.firstKey = operand, keys[n]
				}
				t.manyOperands = t.manyOperands || operand != t.firstOperand
				t.manyKeys = t.manyKeys || keys[n] != t.firstKey
				t.asking = t.asking || !u.excludes
				below[path] = t
			}
		}
	}

	for path, t := range below {
		isJoined := t.manyOperands && t.manyKeys && t.asking
		if isJoined && !slices.Contains(chosen, path) {
			arrays = append(arrays, path)
		}
	}
	slices.Sort(arrays)

	return arrays
}

// contrasted returns those of a group's arrays below which another of the operands tests one of its paths for another
// value. The group then describes another element than they do, as in (a.b=1 AND a.c=2) AND (a.b=3 AND a.c=4).
func contrasted(arrays []string, group *Clause, operands []*Clause) (apart []string) {
	var others []usage
	for _, operand := range operands {
		if operand != group {
			others = append(others, operand.nested...)
		}
	}

	for _, array := range arrays {
		for _, u := range group.nested {
			for _, other := range others {
				differs := u.value != "" && other.value != "" && u.value != other.value
				if differs && u.path == other.path && isWithin(u.path, array) && !slices.Contains(apart, array) {
					apart = append(apart, array)
				}
			}
		}
	}

	return apart
}

// enclose moves the operands that are about the first of some arrays into a group for its elements. If one of them is
// about another of the arrays too, that one's operands follow. All others stay outside, so that they are tested once.
func enclose(operands []*Clause, arrays []string) (rearranged []*Clause) {
	isInside := make([]bool, len(operands))
	tied := []string{arrays[0]}
	for n := 0; n < len(tied); n++ {
		for i, operand := range operands {
			for _, u := range operand.nested {
				isInside[i] = isInside[i] || (isWithin(u.path, tied[n]) && !isApart(operand, tied[n]))
			}
			for _, u := range operand.nested {
				for _, array := range arrays {
					isAbout := isWithin(u.path, array) && !isApart(operand, array)
					if isInside[i] && isAbout && !slices.Contains(tied, array) {
						tied = append(tied, array)
					}
				}
			}
		}
	}

	group := &Clause{array: arrays[0]}
	for i, operand := range operands {
		if isInside[i] {
			group.Operands = append(group.Operands, operand)
		} else {
			rearranged = append(rearranged, operand)
		}
	}

	return slices.Insert(rearranged, slices.Index(isInside, true), group)
}

// isWithin reports whether a path leads below another. Each key is quoted, so none is the start of another.
func isWithin(path, outer string) bool { return len(path) > len(outer) && path[:len(outer)] == outer }

// isApart reports whether a clause ignores the element that the groups around it choose at a path.
func isApart(c *Clause, path string) bool {
	for _, array := range c.apart {
		if strings.HasPrefix(path, array) {
			return true
		}
	}

	return false
}
