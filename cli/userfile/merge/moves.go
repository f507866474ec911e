package merge

import (
	"cmp"
	"fmt"
	"iter"

	"tandem/cli/userfile/fields"
)

// Sorting only some columns, or deleting, inserting or filling down a cell, gives rows the values of others. A value
// that was exported in a single row shows this. One that users share does not, because ordinary edits pass it around.

const (
	// EditsPerPass is about how many edited cells are in memory at once.
	EditsPerPass = 100_000

	minShifted = 3      // fewer cells say nothing about the rest of their column
	maxPairs   = 10_000 // with more lines to remember in a column, all of its edits are in doubt
)

// Column has the accidents in one column of a file.
type Column struct {
	pairs     map[int]int // by line, the one whose value it has, or that has its value
	isDamaged bool        // all of its edits are in doubt
}

// value is what the rows of a file have done with one value of a column.
type value struct {
	had, got    int  // how many rows were exported with it, and how many have it newly
	owner       int  // a line that was exported with it
	first, last int  // of the lines that have it newly
	replacesOwn bool // in one of those, it replaces a value that no other row had
}

// outline sums up a column.
type outline struct {
	lines, edited, emptied int
	runsWas, runsNow       int    // the stretches of equal cells, of which a sort leaves few
	balance                uint64 // 0 if the cells have only changed places
}

// Compare finds the accidents in a field's cells, which it reads several times, with their line numbers.
func Compare(cells iter.Seq2[int, Sums], field int) Column {
	o := outlineOf(cells)
	passes := uint64(o.edited+EditsPerPass-1) / EditsPerPass

	hadOwn := make([]bool, o.lines+1)
	for pass := range passes {
		values := countValues(cells, hadOwn, pass, passes)
		for line, cell := range cells {
			hadOwn[line] = hadOwn[line] || values[cell.Was].had == 1
		}
	}

	pairs, moved := map[int]int{}, 0
	anyPassedOn := false
	for pass := range passes {
		values := countValues(cells, hadOwn, pass, passes)
		for line, cell := range cells {
			if cell.Now == cell.Was || len(pairs) == maxPairs {
				continue
			}

			lost, taken := values[cell.Was], values[cell.Now]
			anyPassedOn = anyPassedOn || lost.got > 0
			if lost.had == 1 && lost.got > 0 {
				pairs[line] = lost.first
				moved++
			}

			// A user's cell was edited, then copied. But users do get one name on purpose, such as "Deleted user".
			isRepeated := taken.had == 0 && taken.got > 1
			isFilled := isRepeated && taken.replacesOwn && field != fields.Name
			switch {
			case taken.had == 1:
				pairs[line] = taken.owner
			case isFilled && line == taken.first:
				pairs[line] = taken.last
			case isFilled:
				pairs[line] = taken.first
			}
		}
	}

	isSorted := o.balance == 0 && (moved >= minShifted || 3*o.runsNow <= 2*o.runsWas)
	if field == fields.Group { // anybody may join a group of one, but only a shift leaves a row without any
		return Column{isDamaged: isSorted || (o.emptied > 0 && anyPassedOn)}
	}
	isShifted := moved >= minShifted && 2*moved >= o.edited-o.emptied
	isCleared := o.emptied >= minShifted && o.runsNow == 1

	return Column{pairs, isSorted || isShifted || isCleared || len(pairs) == maxPairs}
}

func outlineOf(cells iter.Seq2[int, Sums]) (o outline) {
	var last Sums
	for line, cell := range cells {
		if cell.Now != cell.Was {
			o.edited++
		}
		if cell.Now != cell.Was && cell.Now == EmptySum {
			o.emptied++
		}
		if cell.Was != last.Was {
			o.runsWas++
		}
		if cell.Now != last.Now {
			o.runsNow++
		}
		o.balance += cell.Now - cell.Was
		o.lines, last = line, cell
	}

	return o
}

// countValues returns one pass's share of the values that edits have set or removed, by checksum.
func countValues(cells iter.Seq2[int, Sums], hadOwn []bool, pass, passes uint64) map[uint64]value {
	values := map[uint64]value{}
	for _, cell := range cells {
		for _, sum := range []uint64{cell.Was, cell.Now} {
			if cell.Now != cell.Was && sum != EmptySum && sum%passes == pass {
				values[sum] = value{}
			}
		}
	}

	for line, cell := range cells {
		if v, found := values[cell.Was]; found {
			v.had, v.owner = v.had+1, line
			values[cell.Was] = v
		}
		if v, found := values[cell.Now]; found && cell.Now != cell.Was {
			v.got++
			v.first, v.last = cmp.Or(v.first, line), line
			v.replacesOwn = v.replacesOwn || hadOwn[line]
			values[cell.Now] = v
		}
	}

	return values
}

// Moved returns the value of Change.Moved for a line that sets some fields. columns are by field.
func Moved(columns []Column, line int, edited fields.Set) string {
	for field, c := range columns {
		if other, found := c.pairs[line]; found {
			return fmt.Sprintf("has its %s mixed up with that of line %d, as after sorting only some columns, or "+
				"deleting or copying a cell", fields.Names[field], other)
		}
		if edited[field] && c.isDamaged {
			return "has its " + fields.Names[field] + " in a column that seems to be shifted, cleared or sorted alone"
		}
	}

	return ""
}
