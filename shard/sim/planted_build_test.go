//go:build planted

package sim

import (
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Compiling the simulator takes longer than finding most bugs. So the bugs that change only the bodies of functions
// share one build. It has a copy of each such function with the bug, which the original calls if this environment
// variable names the bug's file.
const bugVariable = "PLANTED_BUG"

// variant is a function with a bug.
type variant struct {
	path   string
	offset int    // where the body of the original function begins
	call   string // the statement to insert there
	source string
}

// variantsOf returns the functions that a bug changes. ok is false if it needs a build of its own.
func variantsOf(t *testing.T, bug planted, number int) (variants []variant, ok bool) {
	for path, patched := range plant(t, bug) {
		original := readText(t, path)
		before, after := declarations(t, original), declarations(t, patched)
		if len(before) != len(after) {
			return nil, false
		}

		for i, old := range before {
			changed := textOf(patched, after[i].Pos(), after[i].End())
			if changed == textOf(original, old.Pos(), old.End()) {
				continue
			}

			function, isFunction := old.(*ast.FuncDecl)
			if !isFunction || !strings.HasPrefix(changed, textOf(original, function.Pos(), function.Body.Lbrace+1)) {
				return nil, false
			}

			name := fmt.Sprint(function.Name.Name, "WithBug", number)
			call, ok := forwardTo(name, function)
			if !ok {
				return nil, false
			}
			variants = append(variants, variant{path: path, offset: int(function.Body.Lbrace),
				call:   fmt.Sprintf("if plantedBug == %q { %s };", bug.file, call),
				source: textOf(original, function.Pos(), function.Name.Pos()) + name + changed[function.Name.End()-function.Pos():]})
		}
	}

	return variants, true
}

func declarations(t *testing.T, source string) []ast.Decl {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}

	return file.Decls
}

// textOf returns a part of a source that is the only file of its set, so that positions count from 1.
func textOf(source string, from, to token.Pos) string { return source[from-1 : to-1] }

// forwardTo returns the statements that pass a function's call on to another one. ok is false if a parameter has no
// name.
func forwardTo(name string, function *ast.FuncDecl) (statements string, ok bool) {
	var args []string
	for _, field := range function.Type.Params.List {
		for _, parameter := range field.Names {
			args = append(args, parameter.Name)
		}
		if _, isVariadic := field.Type.(*ast.Ellipsis); isVariadic {
			args[len(args)-1] += "..."
		}
	}
	if function.Recv != nil {
		name = function.Recv.List[0].Names[0].Name + "." + name
	}

	call := name + "(" + strings.Join(args, ", ") + ")"
	ok = len(args) == function.Type.Params.NumFields() && !slices.Contains(args, "_")
	if function.Type.Results == nil {
		return call + "; return", ok
	}

	return "return " + call, ok
}

// withVariants returns the sources of the shared build, by path.
func withVariants(t *testing.T, variants []variant) map[string]string {
	texts := map[string]string{}

	// Insert from the end of each file, so that the other offsets stay valid.
	slices.SortStableFunc(variants, func(a, b variant) int { return cmp.Compare(b.offset, a.offset) })
	for _, v := range variants {
		text := cmp.Or(texts[v.path], readText(t, v.path))
		texts[v.path] = text[:v.offset] + v.call + text[v.offset:] + "\n" + v.source + "\n"
	}

	for _, path := range slices.Collect(maps.Keys(texts)) {
		dir := filepath.Dir(path)
		texts[filepath.Join(dir, "plantedbug.go")] = fmt.Sprintf("package %s\nimport \"os\"\nvar plantedBug = os.Getenv(%q)\n",
			filepath.Base(dir), bugVariable)
	}

	return texts
}

// buildTests compiles the tests of the package in dir with some sources replaced, and returns the binary's path.
func buildTests(t *testing.T, dir string, texts map[string]string) (string, error) {
	temp := t.TempDir()
	replacements := map[string]string{}
	for path, text := range texts {
		replacements[path] = filepath.Join(temp, fmt.Sprint(len(replacements), ".go"))
		if err := os.WriteFile(replacements[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}

	overlay, binary := filepath.Join(temp, "overlay.json"), filepath.Join(temp, "planted.test")
	list, _ := json.Marshal(map[string]any{"Replace": replacements})
	if err := os.WriteFile(overlay, list, 0o600); err != nil {
		return "", err
	}

	build := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay="+overlay, "-o", binary, dir)
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("the sources do not compile with the planted bugs: %w\n%s", err, out)
	}

	return binary, nil
}
