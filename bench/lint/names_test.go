package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// foreignWords are mixed-case words that look like identifiers but are not.
var foreignWords = map[string]bool{"OpenTelemetry": true, "PowerShell": true, "macOS": true,
	"LogData": true, "PacificA": true, "HdrHistogram": true, "OpenAPI": true, "RocksDB": true,
	"KiB": true, "MiB": true, "GiB": true, "TiB": true, "SipHash": true, "GitHub": true, "W3C": true, "McKenney": true,
	"gRPC": true, "minReadySeconds": true, "RequiresMountsFor": true,
	"StringConverter": true, "JsonConverter": true, // in Kafka Connect
	// in generated clients
	"ApiException":     true,
	"OptNilAttributes": true, "OptAttributes": true, "AttributesType0": true, "Live200JSONResponseBodyLive": true}

// A mixed-case word counts as an identifier anywhere in a comment, and between backquotes in Markdown.
var (
	mixedCase  = regexp.MustCompile(`\b(?:[a-z]+[A-Z]\w*|[A-Z][a-z0-9]+[A-Z]\w*)\b`)
	quoted     = regexp.MustCompile("`([^`\n]+)`")
	shortFlags = regexp.MustCompile(` -[A-Za-z]+`) // flags in a shell command, which can look like identifiers
)

// sourceFile is a Go file, parsed with its comments.
type sourceFile struct {
	path string
	file *ast.File
}

// sources parses all Go files in the repository, including tests, and returns them with every name that occurs in
// their code or strings.
func sources(t *testing.T, fset *token.FileSet) ([]sourceFile, map[string]bool) {
	t.Helper()
	files, names := []sourceFile{}, map[string]bool{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		// make build-release puts the sources of releases in bin, and compose's backups belong to another user.
		if path == filepath.Join(root, "bin") || path == filepath.Join(root, "_backups") {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") {
			return err
		}
		file, err := parser.ParseFile(fset, path, nil, parser.ParseComments)
		if err != nil {
			return err
		}
		files = append(files, sourceFile{path, file})
		ast.Inspect(file, func(n ast.Node) bool {
			switch x := n.(type) {
			case *ast.Ident:
				names[x.Name] = true
			case *ast.BasicLit:
				for _, word := range mixedCase.FindAllString(x.Value, -1) {
					names[word] = true
				}
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files, names
}

// Comments and docs must not mention identifiers that were renamed or removed.
func TestNamesInCommentsAndPagesExist(t *testing.T) {
	fset := token.NewFileSet()
	files, names := sources(t, fset)
	for _, f := range files {
		for _, group := range f.file.Comments {
			for _, word := range mixedCase.FindAllString(group.Text(), -1) {
				if !names[word] && !foreignWords[word] {
					t.Errorf("%s: comment mentions %s, which is not in the sources", fset.Position(group.Pos()), word)
				}
			}
		}
	}
	pages, _ := filepath.Glob(filepath.Join(root, "*.md"))
	more, _ := filepath.Glob(filepath.Join(root, "docs", "*.md"))
	deeper, _ := filepath.Glob(filepath.Join(root, "docs", "*", "*.md"))
	if len(pages) == 0 || len(more) == 0 || len(deeper) == 0 {
		t.Fatal("no pages were found")
	}
	for _, page := range slices.Concat(pages, more, deeper) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, code := range quoted.FindAllStringSubmatch(string(text), -1) {
			for _, word := range mixedCase.FindAllString(shortFlags.ReplaceAllString(code[1], ""), -1) {
				if !names[word] && !foreignWords[word] {
					t.Errorf("%s mentions %s, which is not in the sources", page, word)
				}
			}
		}
	}
}

// The doc comment of a function or type begins with its name.
func TestDocCommentsBeginWithTheName(t *testing.T) {
	fset := token.NewFileSet()
	files, names := sources(t, fset)
	for _, f := range files {
		if strings.HasSuffix(f.path, "_test.go") {
			continue
		}
		for _, decl := range f.file.Decls {
			name, doc := "", (*ast.CommentGroup)(nil)
			switch d := decl.(type) {
			case *ast.FuncDecl:
				name, doc = d.Name.Name, d.Doc
			case *ast.GenDecl:
				if spec, one := d.Specs[0].(*ast.TypeSpec); one && len(d.Specs) == 1 {
					name, doc = spec.Name.Name, d.Doc
				}
			}
			words := strings.Fields(doc.Text())
			if name == "" || len(words) == 0 {
				continue
			}
			first := strings.TrimSuffix(strings.Trim(words[0], ",:"), "'s")
			if first != name && (names[first] && first == strings.ToLower(first) && len(first) > 3 || mixedCase.MatchString(first)) {
				t.Errorf("%s: the comment of %s begins with %s", fset.Position(decl.Pos()), name, words[0])
			}
		}
	}
}
