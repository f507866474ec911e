package api

import (
	"cmp"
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

// part is a node of a filter's syntax tree. Its labels will have the indexes of its first term, and of the terms that
// follow if it holds and if it fails. A nil label rejects the user.
type part struct {
	node                any
	start, holds, fails *int
	depth               int
}

// compileFilter returns the terms of a filter that is not blank.
func compileFilter(text string) (terms []search.Term, _ *fault) {
	if len(text) > maxFilterBytes {
		return nil, &fault{maxFilterBytes, fmt.Sprintf("at most %d bytes", maxFilterBytes)}
	}
	for i, r := range text {
		if r == utf8.RuneError && !strings.HasPrefix(text[i:], string(r)) {
			return nil, &fault{i, "UTF-8"}
		}
	}
	tree, err := filterParser.ParseString("", text)
	if err != nil {
		return nil, syntaxFault(text, err)
	}

	var owners []part // by term
	end, conditions := new(int), 0
	for stack := []part{{node: tree, start: new(int), holds: end}}; len(stack) > 0; {
		p := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		*p.start = len(terms)

		switch node := p.node.(type) {
		case *conjunction:
			for _, child := range slices.Backward(node.All) {
				p.node, p.start = child, new(int)
				stack, p.holds = append(stack, p), p.start
			}
		case *disjunction:
			stack = pushAlternatives(stack, p, node.Any)
		case search.Term:
			terms, owners = append(terms, node), append(owners, p)

		case *operand:
			if isNegated(node) {
				p.holds, p.fails = p.fails, p.holds
			}
			if node.Group != nil && p.depth == maxFilterDepth {
				return nil, &fault{node.Pos.Offset, fmt.Sprintf("parentheses nested at most %d deep", maxFilterDepth)}
			} else if node.Group != nil {
				p.node, p.depth = node.Group, p.depth+1
				stack = append(stack, p)
				continue
			}

			conditions += max(1, len(node.Values))
			if conditions > maxFilterConditions {
				return nil, &fault{node.Pos.Offset, fmt.Sprintf("at most %d conditions", maxFilterConditions)}
			}
			literals := node.Values
			if node.Op == "" {
				literals = []*word{node.Subject}
			}
			for _, w := range literals {
				if f := unquote(w); f != nil {
					return nil, f
				}
			}

			if node.Op == "" {
				sought, f := parseBareWord(node.Subject, text)
				if f == nil && len(search.AppendFolded(nil, sought)) == 0 {
					f = &fault{node.Subject.Pos.Offset, "a text to search for"}
				}
				if f != nil {
					return nil, f
				}
				stack = pushAlternatives(stack, p, []search.Term{{Op: search.Contains, Value: search.Quote(sought)}})
				continue
			}

			name, keys, ok := parseField(node.Subject.Text)
			if !ok {
				return nil, &fault{node.Subject.Pos.Offset, expectedField}
			}
			var alternatives []search.Term
			for _, value := range node.Values {
				term, f := parseComparison(search.Path(name, keys...), node, value)
				if f != nil {
					return nil, f
				}
				alternatives = append(alternatives, term)
				if term.Op == search.Has { // an object has its keys
					key := search.Term{Field: search.Path(term.Field, value.literal), Op: search.Present}
					alternatives = append(alternatives, key)
				}
			}
			stack = pushAlternatives(stack, p, alternatives)
		}
	}

	*end = len(terms)
	for i, p := range owners {
		terms[i].Then, terms[i].Else = uint64(*cmp.Or(p.holds, &i)-i), uint64(*cmp.Or(p.fails, &i)-i)
	}

	return terms, nil
}

// pushAlternatives pushes the children of a part that holds if one of them does.
func pushAlternatives[T any](stack []part, p part, children []T) []part {
	for _, child := range slices.Backward(children) {
		p.node, p.start = child, new(int)
		stack, p.fails = append(stack, p), p.start
	}

	return stack
}

// isNegated reports whether an operand has either NOT or a minus, and takes the minus off its subject.
func isNegated(o *operand) bool {
	if w := o.Subject; w != nil && len(w.Text) > 1 && w.Text[0] == '-' {
		w.Text, o.Minus = w.Text[1:], true
		w.Pos.Offset++
	}

	return o.Not != o.Minus
}
