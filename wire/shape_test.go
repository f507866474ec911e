package wire

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/vmihailenco/msgpack/v5"
)

// constants returns the lower-case names of the constants of a type in a file, in order.
func constants(t *testing.T, path, kind string) (names []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, decl := range file.Decls {
		group, ok := decl.(*ast.GenDecl)
		if !ok || group.Tok != token.CONST {
			continue
		}
		first, _ := group.Specs[0].(*ast.ValueSpec)
		if of, ok := first.Type.(*ast.Ident); !ok || of.Name != kind {
			continue
		}
		for _, spec := range group.Specs {
			names = append(names, strings.ToLower(spec.(*ast.ValueSpec).Names[0].Name))
		}
	}
	return names
}

// TestNamesMatchConstants checks that every kind and enumeration value has a name for the tools.
func TestNamesMatchConstants(t *testing.T) {
	kinds := constants(t, "kind.go", "Kind")
	for _, c := range []struct {
		name        string
		words, want []string
	}{
		{"kind", kindNames, kinds[:len(kinds)-1]}, // without kindEnd
		{"code", codeNames[1:], constants(t, "code.go", "Code")},
		{"op", append(opNames[1:len(opNames)-1:len(opNames)-1], "eraseuser"), constants(t, "../shard/change.go", "Op")},
		{"result", resultNames[1:], constants(t, "../shard/reply.go", "Result")},
	} {
		if len(c.want) == 0 || !slices.Equal(c.words, c.want) {
			t.Errorf("names of %s: got %q, want the constants %q", c.name, c.words, c.want)
		}
	}
}

// shapeMismatch describes where a decoded value differs from its shape, or returns "".
func shapeMismatch(s Shape, v any) string {
	elements, isArray := v.([]any)
	fits := false
	switch s.Type {
	case Unsigned, Signed:
		fits = strings.Contains(fmt.Sprintf("%T", v), "int") // a signed or unsigned integer of any size
	case String:
		_, fits = v.(string)
	case Bytes:
		_, fits = v.([]byte)
		fits = fits || v == nil
	case Boolean:
		_, fits = v.(bool)
	case Tuple:
		fits = isArray && len(elements) == len(s.Elements)
	case Repeated:
		fits = isArray && len(elements)%len(s.Elements) == 0
	}
	if !fits {
		return fmt.Sprintf("%s is %T %v", s.Name, v, v)
	}
	for i, e := range elements {
		if why := shapeMismatch(s.Elements[i%len(s.Elements)], e); why != "" {
			return s.Name + ": " + why
		}
	}
	return ""
}

// TestShapesMatchEncoding decodes each kind with plain msgpack and compares the result with its shape.
func TestShapesMatchEncoding(t *testing.T) {
	table := NewCodec().Layouts()
	for _, m := range samples() {
		body := NewCodec().AppendFrame(nil, m)[HeadSize:]
		dec := msgpack.NewDecoder(bytes.NewReader(body))
		value, err := dec.DecodeInterface()
		elements, _ := value.([]any)
		row := table[m.Kind]
		want := 2 + len(row.Fields)
		if row.Checksum {
			want++
		}
		if err != nil || len(elements) != want {
			t.Fatalf("%s: got %d elements, %v; want %d", row.Name, len(elements), err, want)
		}
		current := slices.DeleteFunc(slices.Clone(layouts[m.Kind]), func(f field) bool { return !inVersion(&f, Most) })
		for i, s := range row.Fields {
			if why := shapeMismatch(s, elements[2+i]); why != "" {
				t.Errorf("%s: %s", row.Name, why)
			}
			if s.Name != current[i].name {
				t.Errorf("%s: field %d is called %q, and %q for tools", row.Name, i, current[i].name, s.Name)
			}
		}
	}
}

// TestEveryElementIsChecked replaces each element of each kind in turn by a float, which no shape allows.
func TestEveryElementIsChecked(t *testing.T) {
	for _, m := range samples() {
		var frame []any
		if err := msgpack.Unmarshal(NewCodec().AppendFrame(nil, m)[HeadSize:], &frame); err != nil {
			t.Fatal(err)
		}

		var replaceEach func(elements []any, path string)
		replaceEach = func(elements []any, path string) {
			for i, original := range elements {
				elements[i] = 0.5
				body, _ := msgpack.Marshal(frame)
				_, err := decoded(body)
				if errors.Is(err, ErrChecksum) {
					_, err = decoded(withValidChecksum(body))
				}
				if !errors.Is(err, ErrFrame) {
					t.Errorf("%s[%d] is a float: got %v, want ErrFrame", path, i, err)
				}

				elements[i] = original
				if nested, ok := original.([]any); ok {
					replaceEach(nested, fmt.Sprintf("%s[%d]", path, i))
				}
			}
		}
		replaceEach(frame, kindNames[m.Kind])
	}
}

// TestDocElementsMatchShapes compares the element lists in doc.go with the frame table.
func TestDocElementsMatchShapes(t *testing.T) {
	text := regexp.MustCompile(`\s+`).ReplaceAllString(strings.ReplaceAll(source(t), "\n//", ""), " ")
	for _, row := range NewCodec().Layouts() {
		for _, s := range row.Fields {
			var names []string
			for _, p := range s.Elements {
				names = append(names, p.Name)
			}
			if len(names) > 1 && !strings.Contains(text, "["+strings.Join(names, " ")) {
				t.Errorf("doc.go does not have the elements of %s: %q", s.Name, names)
			}
		}
	}
}
