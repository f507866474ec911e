package api

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"tandem/shard/search"
)

// Limits on a filter. They bound the work for each user, and the Link header that repeats the filter.
const (
	maxFilterBytes      = 2048
	maxFilterDepth      = 16
	maxFilterConditions = 100
)

// branch is an operand of a filter, with the operands to test next. A filter is compiled by parseBranches, emitTerms,
// clauseOf and search.Program.
type branch struct {
	*operand
	clause       *disjunction  // the operand with its alternatives
	holds, fails label         // where to continue if the operand holds, and if it does not
	depth        int           // the parentheses around it
	isJoined     bool          // its clause has an AND beside it
	negated      bool          // an odd number of NOTs apply to it
	terms        []search.Term // it holds if one of them does; a group has none, and continues with its first operand
}

// label says where a filter continues: at the operand with that offset, or with one of the two verdicts on the user.
type label int

// The verdicts are negative, and so differ from every offset.
const (
	selectUser label = -1
	rejectUser label = -2
)

// parseBranches checks the syntax and the limits of a filter that is not blank. It returns the branches in the order of
// the text, so the operands of a group follow the group's own branch.
func parseBranches(text string) ([]branch, error) {
	if len(text) > maxFilterBytes {
		return nil, expectedAt(maxFilterBytes, fmt.Sprintf("at most %d bytes", maxFilterBytes))
	}
	for i, r := range text {
		if r == utf8.RuneError && !strings.HasPrefix(text[i:], string(r)) {
			return nil, expectedAt(i, "UTF-8")
		}
	}
	tree, err := filterParser.ParseString("", text)
	if err != nil {
		return nil, explainSyntax(text, err)
	}

	branches := branchesOf(tree, branch{holds: selectUser, fails: rejectUser})
	conditions := 0
	for i := 0; i < len(branches); i++ { // each group inserts its operands
		normalize(branches[i].operand, text)
		if isNegated(branches[i].operand) {
			negate(&branches[i])
		}

		b := branches[i]
		if b.isJoined && len(b.clause.Any) > 1 { // AIP-160 and SQL disagree on which binds tighter
			return nil, expectedAt(b.Pos.Offset, "parentheses wherever OR meets AND or a space between conditions: "+
				"(a AND b) OR c, or a AND (b OR c)")
		}
		if b.Group == nil {
			conditions += max(1, len(b.Values))
			if conditions > maxFilterConditions {
				return nil, expectedAt(b.Pos.Offset, fmt.Sprintf("at most %d conditions", maxFilterConditions))
			}
			continue
		}

		b.depth++
		if b.depth > maxFilterDepth {
			return nil, expectedAt(b.Pos.Offset, fmt.Sprintf("parentheses nested at most %d deep", maxFilterDepth))
		}
		branches = slices.Insert(branches, i+1, branchesOf(b.Group, b)...)
	}

	return branches, nil
}

// branchesOf returns the operands of a group, without their own negations. whole is the group's own branch. The
// operands inherit its depth and its negation, and continue where it does once they have decided the group.
func branchesOf(group *conjunction, whole branch) (branches []branch) {
	for i, clause := range group.All {
		for j, o := range clause.Any {
			b := whole
			b.operand = o
			b.clause = clause
			b.isJoined = len(group.All) > 1
			if i+1 < len(group.All) { // the next clause must hold too
				b.holds = label(group.All[i+1].Any[0].Pos.Offset)
			}
			if j+1 < len(clause.Any) { // the next alternative may hold instead
				b.fails = label(clause.Any[j+1].Pos.Offset)
			}
			branches = append(branches, b)
		}
	}

	return branches
}

// normalize takes apart what the lexer reads as one token. A leading minus moves to Minus, a call becomes a
// comparison with the function as its operator, and a measure leaves only its field in the subject.
func normalize(o *operand, text string) {
	switch {
	case o.Call != "":
		function, field, _ := strings.Cut(strings.Trim(o.Call, "-,"), "(")
		o.Minus = strings.HasPrefix(o.Call, "-")
		o.Subject = &word{Text: strings.TrimSpace(field)}
		o.Subject.Pos.Offset = strings.LastIndex(text[:o.Affix.Pos.Offset], o.Subject.Text)
		o.Op = strings.TrimSpace(function)
		o.Values = []*word{o.Affix}

	case o.Subject != nil && len(o.Subject.Text) > 1 && o.Subject.Text[0] == '-':
		o.Minus = true
		o.Subject.Text = o.Subject.Text[1:]
		o.Subject.Pos.Offset++
	}

	for measure, name := range search.MeasureNames {
		if o.Subject != nil && strings.HasPrefix(o.Subject.Text, name+"(") {
			field := strings.TrimSpace(o.Subject.Text[len(name)+1 : len(o.Subject.Text)-1])
			o.Subject.Pos.Offset += len(name) + strings.Index(o.Subject.Text[len(name):], field)
			o.Subject.Text, o.measure = field, measure
		}
	}
}

// isNegated reports whether a normalized operand has either NOT or a minus.
func isNegated(o *operand) bool { return o.Not != o.Minus }

// negate applies a NOT to a branch, by exchanging where it continues.
func negate(b *branch) {
	b.holds, b.fails = b.fails, b.holds
	b.negated = !b.negated
}

// emitTerms sets the terms of each branch, without their jumps.
func emitTerms(branches []branch, text string) error {
	for i := range branches {
		b := &branches[i]
		switch {
		case b.Group != nil: // its operands have the terms

		case b.measure != 0 && !slices.Contains(measureSigns[b.measure], b.Op):
			signs := strings.Join(measureSigns[b.measure], " ")
			return expectedAt(b.Pos.Offset, "one of "+signs+" after "+search.MeasureNames[b.measure]+"(FIELD)")

		case b.Op == "":
			if err := unquote(b.Subject); err != nil {
				return err
			}
			sought, err := parseBareWord(b.Subject, text)
			if err != nil {
				return err
			}
			if len(search.AppendFolded(nil, sought)) == 0 {
				return expectedAt(b.Subject.Pos.Offset, "a text to search for")
			}
			b.terms = []search.Term{{Op: search.Contains, Value: search.Quote(sought)}}

		default:
			name, keys, ok := parseField(b.Subject.Text)
			if !ok {
				return unknownField(b.Subject)
			}
			field := search.Path(name, keys...)

			for _, value := range b.Values {
				if err := unquote(value); err != nil {
					return err
				}
				if err := checkComparison(field, b.operand, value, text); err != nil {
					return err
				}
				term, err := parseComparison(field, b.operand, value)
				if b.measure != 0 {
					term, err = parseMeasure(field, b.operand, value)
				}
				if err != nil {
					return err
				}

				b.terms = append(b.terms, term)
				if term.Op == search.Has { // an object has its keys
					b.terms = append(b.terms, search.Term{Field: search.Path(field, value.literal), Op: search.Present})
				}
			}
		}
	}

	return nil
}

// clauseOf returns the tree of a filter's branches, which have their terms.
func clauseOf(branches []branch) *search.Clause {
	groups := []*search.Clause{{}} // those that are open, by the depth of their operands
	for _, b := range branches {
		c := &search.Clause{Terms: b.terms, Not: isNegated(b.operand)}
		group := groups[b.depth]
		group.Operands, group.Any = append(group.Operands, c), len(b.clause.Any) > 1
		groups = append(groups[:b.depth+1], c)
	}

	return groups[0]
}

// errUnbounded is the fault of a filter that the parser accepts, but search.IsValid does not.
var errUnbounded = expectedAt(0, fmt.Sprintf("an OR or NOT that ties at most two attributes together, in at most %d "+
	"conditions, if AND joins different keys of each; give each alternative its own AND", search.MaxPairedTerms))

// emptyFields returns the fields by whose empty value a filter selects users.
func emptyFields(branches []branch) (fields []string) {
	for _, b := range branches {
		for _, t := range b.terms {
			// No text is less than the empty one, so <= "" is an equality too, and so is NOT > "".
			isEquality := t.Op == search.Equal || t.Op == search.Has || t.Op == search.Less|search.Equal
			if b.negated {
				isEquality = t.Op == search.NotEqual || t.Op == search.Greater
			}
			if isEquality && t.Value == `""` && !isBesideAbsence(branches, b, t.Field) {
				fields = append(fields, t.Field)
			}
		}
	}

	return fields
}

// isBesideAbsence reports whether a branch has the alternative NOT FIELD:*, which selects the empty values on purpose.
func isBesideAbsence(branches []branch, b branch, field string) bool {
	for _, other := range branches {
		isPresence := slices.Equal(other.terms, []search.Term{{Field: field, Op: search.Present}})
		isAlternative := other.clause == b.clause && other.fails == b.holds
		if isPresence && other.negated && isAlternative {
			return true
		}
	}

	return false
}
