package members

import (
	"encoding/json/jsontext"
	"slices"
)

// Tree is a value in which many paths are looked up. Unlike At, it parses each object only once.
type Tree struct {
	Value jsontext.Value

	members []*Tree          // nil until the object is parsed
	first   map[string]*Tree // by name
	name    string
	column  int // for Nest: the last column that has added to it
}

// Child returns a member of an object. If there is no such member, the result has no Value.
func Child(t *Tree, name string) *Tree {
	if t.members == nil {
		t.members, t.first = []*Tree{}, map[string]*Tree{}
		for _, member := range Of(t.Value) {
			adopt(t, &Tree{Value: member.Value, name: member.Name})
		}
	}

	if child := t.first[name]; child != nil {
		return child
	}
	return new(Tree)
}

func adopt(parent, child *Tree) {
	parent.members = append(parent.members, child)
	if parent.first[child.name] == nil {
		parent.first[child.name] = child
	}
}

// Nest puts the value of each column at its path, or under its name if it has none. If another value is in its
// way, a name is repeated. An object stands where its last column does.
func Nest(columns []Member, paths map[int][]string) []Member {
	root := new(Tree)
	var changed []*Tree // the objects that have gained members, each after its parent

	for i, column := range columns {
		path, parent := paths[i], root
		if path == nil {
			path = []string{column.Name}
		}

		for _, name := range path[:len(path)-1] {
			object := Child(parent, name)
			if object.Value.Kind() != '{' {
				object = &Tree{Value: jsontext.Value("{}"), name: name}
				adopt(parent, object)
			}
			if object.members == nil {
				changed = append(changed, object)
			}
			parent, object.column = object, i+1
		}

		name := path[len(path)-1]
		Child(parent, name) // parses the members that it came with
		adopt(parent, &Tree{Value: column.Value, name: name, column: i + 1})
	}

	for _, object := range slices.Backward(changed) {
		object.Value = Object(inOrder(object))
	}

	return inOrder(root)
}

func inOrder(t *Tree) []Member {
	slices.SortStableFunc(t.members, func(a, b *Tree) int { return a.column - b.column })

	all := make([]Member, len(t.members))
	for i, member := range t.members {
		all[i] = Member{member.name, member.Value}
	}
	return all
}
