package api

import (
	"net/url"
	"slices"
	"strings"

	"tandem/shard/search"
)

// Parameter describes a query parameter of a list or a count.
type Parameter struct {
	Name string // one that ends in * stands for all with that prefix
	Kind ParameterKind

	// A TimeBound selects the users whose Field, as in a term, compares with the given time by Op.
	Field string
	Op    search.Op
}

// ParameterKind says how a parameter is parsed, and what it does to a query.
type ParameterKind int

// The kinds. The last four make a list a search.
const (
	Paging         ParameterKind = iota + 1 // chooses the page, so each link sets its own
	Option                                  // changes the response, but not which users it has
	IndexedValue                            // a value that the email or group index finds
	Words                                   // words of the name or the email
	AttributeValue                          // the text of the attribute whose key ends the parameter's name
	TimeBound                               // an exclusive bound on one of a user's times
	Expression                              // has its own grammar, and makes a query general
)

// Parameters is the one list of the parameters that lists and counts share. What the routes accept, parsing, links and
// the choice of frames follow from it. Tests compare it with the Go client, the command's flags and the descriptions.
var Parameters = []Parameter{
	{Name: "offset", Kind: Paging},
	{Name: "limit", Kind: Paging},
	{Name: "after", Kind: Paging},
	{Name: "email", Kind: IndexedValue},
	{Name: "group", Kind: IndexedValue},
	{Name: "include", Kind: Option},
	{Name: "fields", Kind: Option},
	{Name: "strict", Kind: Option},
	{Name: "scan", Kind: Option},
	{Name: "q", Kind: Words},
	{Name: anyAttribute, Kind: AttributeValue},
	{Name: "created_after", Kind: TimeBound, Field: "created", Op: search.Greater},
	{Name: "created_before", Kind: TimeBound, Field: "created", Op: search.Less},
	{Name: "updated_after", Kind: TimeBound, Field: "updated", Op: search.Greater},
	{Name: "filter", Kind: Expression},
	{Name: "order_by", Kind: Expression},
}

// AttributePrefix begins the name of each parameter that filters by an attribute. The attribute's key follows.
const AttributePrefix = "attributes."

const anyAttribute = AttributePrefix + "*"

var (
	searchKinds      = []ParameterKind{Words, AttributeValue, TimeBound, Expression}
	expressionNames  = ParameterNames(Expression)
	parametersByName = indexParameters()
)

func indexParameters() map[string]Parameter {
	byName := map[string]Parameter{}
	for _, p := range Parameters {
		byName[p.Name] = p
	}

	return byName
}

// ParameterOf describes the parameter with a name. It returns the zero value for an unknown one.
func ParameterOf(name string) Parameter {
	if strings.HasPrefix(name, AttributePrefix) {
		name = anyAttribute
	}

	return parametersByName[name]
}

// ParameterNames returns the names of the Parameters of the given kinds, or of all of them if no kind is given.
func ParameterNames(kinds ...ParameterKind) (names []string) {
	for _, p := range Parameters {
		if len(kinds) == 0 || slices.Contains(kinds, p.Kind) {
			names = append(names, p.Name)
		}
	}

	return names
}

// SearchParametersIn returns the sorted names of the parameters that make a query a search.
func SearchParametersIn(values url.Values) (names []string) {
	for name := range values {
		if slices.Contains(searchKinds, ParameterOf(name).Kind) {
			names = append(names, name)
		}
	}
	slices.Sort(names)

	return names
}

// IsGeneral reports whether a query has an Expression. Each of its pages is full, and so may need a scan of all users.
func IsGeneral(values url.Values) bool {
	for _, name := range expressionNames {
		if values.Has(name) {
			return true
		}
	}

	return false
}
