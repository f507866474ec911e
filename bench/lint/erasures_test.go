package lint

import (
	"go/ast"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// erasers lists the functions of a node that delete a directory or a column family, or that choose shard.Erase without
// shard.FateOf. Each has its number of such places, and the reason why no needed copy goes there (rule R74).
//
// Before you add one, see whether it can ask shard.FateOf or leave the work to store.PruneAsideCopies.
var erasers = map[string]struct {
	places int
	why    string
}{
	"node/store.PruneAsideCopies": {1, "it asks shard.FateOf"},
	"node/store.RemoveAsideCopy":  {1, "its callers are listed"},
	"node/store.removeOwn":        {1, "likewise"},
	"node/store.DeleteAside":      {1, "the store has said that it was removed, and has no writes"},
	"node/store.dropFamily":       {1, "a replica's effect or an operator's command has asked for it"},
	"node/store.RecreateRaft":     {1, "Raft's state has no users"},

	"node/store.SetCopyAside":   {1, temporary},
	"node/store.RemoveExtracts": {1, temporary},
	"node/store.OpenFlushed":    {2, temporary},
	"node/store.isReadable":     {1, temporary},
	"node/store.CloseStopped":   {1, temporary},
	"node/store.EndRecovery":    {1, temporary},
	"node/status.RunMeasuring":  {1, temporary},
	"node/disk.changeFamily":    {1, temporary},
	"node/offline.Run":          {2, "accept-loss removes a temporary copy, and forget asks store.IsSafeToForget"},
	"node/wal.KeepSpare":        {1, "the spare is no part of the log"},
	"node/wal.DropSpare":        {2, "the spare is no part of the log"},

	"shard/replica.adjustCopy":      {2, "the copy is empty, or the protocol cannot set it aside"},
	"shard/replica.prepareSuffix":   {1, "the shard has no column family"},
	"shard/replica.adjustSuffix":    {1, "suffixFate has asked shard.FateOf"},
	"shard/replica.onSuffixDropDue": {1, "likewise, and the suffix has no writes"},
	"shard/replica.onSnapshotRead":  {1, "the files are those of a rejected snapshot"},
}

const temporary = "the directory is a temporary copy"

// countErasures counts the places in a function that erasers must list. A comparison with shard.Erase is none.
func countErasures(body ast.Node) (places int) {
	ast.Inspect(body, func(node ast.Node) bool {
		switch x := node.(type) {
		case *ast.BinaryExpr:
			_, comparesName := x.Y.(*ast.SelectorExpr)
			return !comparesName
		case *ast.CaseClause:
			for _, s := range x.Body {
				places += countErasures(s)
			}
			return false
		case *ast.SelectorExpr:
			if slices.Contains([]string{"RemoveAll", "DropColumnFamily", "Erase"}, x.Sel.Name) && !isPackage(x.X, "attributes") {
				places++
			}
		case *ast.Ident:
			if x.Name == "removeOwn" || x.Name == "RemoveAsideCopy" {
				places++
			}
		}
		return true
	})

	return places
}

func isPackage(x ast.Expr, name string) bool {
	id, ok := x.(*ast.Ident)
	return ok && id.Name == name
}

func TestEveryErasureIsListed(t *testing.T) {
	found := map[string]int{}
	files, _ := sources(t, token.NewFileSet())
	for _, f := range files {
		dir, _ := filepath.Rel(root, filepath.Dir(f.path))
		runsOnNode := strings.HasPrefix(dir+"/", "node/") || strings.HasPrefix(dir, "shard/")
		if !runsOnNode || dir == "node/nodetest" || strings.HasSuffix(f.path, "_test.go") {
			continue
		}

		for _, d := range f.file.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Body != nil && countErasures(fn.Body) > 0 {
				found[dir+"."+fn.Name.Name] += countErasures(fn.Body)
			}
		}
	}

	names := slices.AppendSeq(slices.Collect(maps.Keys(found)), maps.Keys(erasers))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if listed := erasers[name]; found[name] != listed.places {
			t.Errorf("%s erases in %d places, but erasers lists %d %s", name, found[name], listed.places, listed.why)
		}
	}
}
