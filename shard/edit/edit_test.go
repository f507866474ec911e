package edit

import (
	"encoding/json/v2"
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/search"
)

// edits parses a list such as `increment a.b 1; add roles ["x"]`.
func edits(list string) (all []shard.Edit) {
	for one := range strings.SplitSeq(list, "; ") {
		words := strings.SplitN(one, " ", 3)
		all = append(all, shard.Edit{Op: uint8(slices.Index(shard.EditNames, words[0])),
			Path: search.Path("", strings.Split(words[1], ".")...), Value: words[2]})
	}

	return all
}

var nines = strings.Repeat("9", maxDigits)

func TestApply(t *testing.T) {
	for _, c := range []struct{ stored, edits, want string }{
		{``, `increment a 1`, `{"a":1}`},
		{`{"a":null,"b":2}`, `increment a -5`, `{"a":-5,"b":2}`},
		{`{"a":0.1}`, `increment a 0.2`, `{"a":0.3}`},
		{`{"a":10.50}`, `increment a -1`, `{"a":9.50}`},
		{`{"a":9007199254740993}`, `increment a 9007199254740993`, `{"a":18014398509481986}`},
		{`{"a":1e3}`, `increment a -1E+3`, `{"a":0}`},
		{`{"a":-0}`, `increment a -0.0`, `{"a":0}`},
		{`{"a":10}`, `increment a 5.0`, `{"a":15}`},
		{`{}`, `increment a 1.0E7`, `{"a":10000000}`},
		{`{"a":10}`, `increment a 0.50`, `{"a":10.50}`},
		{`{"a":10.0}`, `increment a 5`, `{"a":15.0}`},
		{`{"a":25e-3}`, `increment a 1e2`, `{"a":100.025}`},
		{`{"a":` + nines + `}`, `increment a -1`, `{"a":` + nines[1:] + `8}`},
		{`{"x":{"a":1},"y":"\"a\":2","a":3,"z":4}`, `increment a 1`, `{"x":{"a":1},"y":"\"a\":2","a":4,"z":4}`},
		{`{"a":{"b":{"c":1,"d":2},"e":3},"f":4}`, `increment a.b.c 1`, `{"a":{"b":{"c":2,"d":2},"e":3},"f":4}`},
		{`{"a":{},"f":4}`, `increment a.b.c 1; increment a.d 2`, `{"a":{"b":{"c":1},"d":2},"f":4}`},
		{`{"a":null,"f":4}`, `add a.b [1]`, `{"a":{"b":[1]},"f":4}`},

		{``, `remove a [1]`, `{"a":[]}`},
		{`{"a":["x","x"]}`, `add a ["y","x","y","X"]`, `{"a":["x","x","y","X"]}`},
		{`{"a":["x","y","x"]}`, `remove a ["x","w"]; add a ["z"]`, `{"a":["y","z"]}`},
		{`{"a":[1,"1",true,"true",null]}`, `remove a [1.0,"true",null]`, `{"a":["1",true]}`},
		{`{"a":[0,100,9007199254740992]}`, `add a [-0.0,1e2,9007199254740993]`, `{"a":[0,100,9007199254740992,9007199254740993]}`},
		{`{"a":[{"x":1,"y":[2]},[1,2],[],{}]}`, `remove a [{"y":[2.0],"x":1},[2,1],{}]`, `{"a":[[1,2],[]]}`},
		{`{"a":[["a","b"],1e999999999]}`, `add a [["a\"\"b"],1e999999999]`, `{"a":[["a","b"],1e999999999,["a\"\"b"]]}`},
	} {
		if fault := Check(edits(c.edits), ""); fault != nil {
			t.Errorf("%s: %v", c.edits, fault)
		}
		if got, fault := Apply(c.stored, edits(c.edits)); got != c.want || fault != nil {
			t.Errorf("%s on %s: got %s, %v; want %s", c.edits, c.stored, got, fault, c.want)
		}
	}
}

func TestElementsIgnoreCaseIfTheirConstraintDoes(t *testing.T) {
	uniques := search.AppendUniqueFields(nil, []shard.Constraint{{Field: "attributes.a+ignore-case+each"}, {Field: "attributes.b+each"}})
	const stored, want = `{"a":["é","x","y"],"b":["x"]}`, `{"a":["x","Y"],"b":["x","X"]}`

	if got, _ := Apply(stored, edits(`remove a ["É","y"]; add a ["X","Y"]; add b ["X"]`), uniques...); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAFaultChangesNothing(t *testing.T) {
	for _, c := range []struct{ stored, edits, want string }{
		{`{"a":"500"}`, `increment b 1; increment a 1`, `attributes.a: increment: expected a number, but the user has a string`},
		{`{"a":[1]}`, `increment a 1`, `but the user has an array`},
		{`{"a":{}}`, `add a [1]`, `attributes.a: add: expected an array, but the user has an object`},
		{`{"a":false}`, `remove a [1]`, `but the user has a boolean`},
		{`{"a":[{"b":1}]}`, `increment a.b 1`, `attributes.a.b: increment: expected objects along the path`},
		{`{"a":` + nines + `}`, `increment a 1`, tooManyDigits},
		{`{"a":1e20}`, `increment a 1e-20`, tooManyDigits},
		{`{"a":1e999999999}`, `increment a 0`, tooManyDigits},
	} {
		if got, fault := Apply(c.stored, edits(c.edits)); got != c.stored || !strings.Contains(fmt.Sprint(fault), c.want) {
			t.Errorf("%s on %s: got %s, %v; want the fault %q", c.edits, c.stored, got, fault, c.want)
		}
	}
}

func TestCheck(t *testing.T) {
	var many []string
	for i := range shard.MaxEdits + 1 {
		many = append(many, fmt.Sprintf("increment k%d 1", i))
	}

	for _, c := range []struct{ patch, edits, want string }{
		{`{"a":{"c":1},"ab":1}`, `increment a.b 1; increment a.bc 1`, `<nil>`},
		{``, strings.Join(many[1:], "; "), `<nil>`},
		{``, strings.Join(many, "; "), `at most 64 paths`},
		{``, `increment a "1"`, `expected a number, found a string`},
		{``, `increment a null`, `expected a number, found null`},
		{``, `increment a 1e38`, tooManyDigits},
		{``, `add a "x"`, `expected an array of elements, found a string`},
		{``, `add a [1, 2]`, `without white space`},
		{``, `add a [{"x":1,"x":2}]`, attributes.Repeated},
		{``, `add a` + strings.Repeat(".a", attributes.MaxDepth-1) + ` []`, attributes.TooDeep},
		{``, `add a ["` + strings.Repeat("x", attributes.MaxPatch) + `"]`, attributes.TooLarge},

		{``, `increment a 1; increment a 1`, `named twice`},
		{``, `increment a 1; add a [1]`, `named twice`},
		{``, `increment a.b 1; remove a [1]`, `named twice`},
		{``, `add a [1]; remove a.b [1]`, `named twice`},
		{``, `remove a [1]; add a [2]; add a [3]`, `named twice`},
		{``, `remove a [1,2]; add a [2.0]`, `an element is named twice`},
		{`{"a":1}`, `increment a 1`, `named twice`},
		{`{"a":{"b":1}}`, `add a [1]`, `named twice`},
		{`{"a":null}`, `increment a.b 1`, `named twice`},
		{attributes.RemoveAll, `increment a 1`, `named twice`},
	} {
		if got := fmt.Sprint(Check(edits(c.edits), c.patch)); !strings.Contains(got, c.want) {
			t.Errorf("%.80s with the patch %s: got %s, want %q", c.edits, c.patch, got, c.want)
		}
	}
}

// Random increments at random paths must leave attributes in normal form, with the sums that rational numbers give.
func TestIncrementsAreExact(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	paths := []string{"a", "b.a", "b.b", "c.a.a", "c.b"}
	stored, want := "", map[string]*big.Rat{}
	for range 2000 {
		path, text := paths[rng.IntN(len(paths))], fmt.Sprintf("%de%d", rng.Int64N(2e9)-1e9, rng.IntN(20)-10)
		operand, _ := new(big.Rat).SetString(text)
		if want[path] != nil {
			operand.Add(operand, want[path])
		}
		want[path] = operand

		increment := edits("increment " + path + " " + text)
		stored, _ = Apply(stored, increment)
		got, _ := new(big.Rat).SetString(locate(stored, increment[0].Path).value)
		if normal, _ := attributes.Normalize([]byte(stored)); normal != stored || got.Cmp(operand) != 0 {
			t.Fatalf("got %s, want %s at %s", stored, operand.FloatString(10), path)
		}
	}

	var top map[string]any
	if err := json.Unmarshal([]byte(stored), &top); err != nil || len(top) != 3 {
		t.Errorf("got %s, %v; want three keys", stored, err)
	}
}

func TestDigestIgnoresOnlyTheOrder(t *testing.T) {
	seen := map[uint32]bool{Digest(nil): true}
	for _, list := range []string{`increment a 1`, `increment a 2`, `increment b 1`, `add a [1]`, `remove a [1]`,
		`increment a 1; increment b 2`, `increment a 2; increment b 1`} {
		all := edits(list)
		digest := Digest(all)
		slices.Reverse(all)
		if seen[digest] || Digest(all) != digest {
			t.Errorf("%s: the digest %x is not its own, or depends on the order", list, digest)
		}
		seen[digest] = true
	}
}

func TestAPatchTurnsNoNumberOrArrayIntoAnObject(t *testing.T) {
	const stored = `{"n":1,"list":[],"text":"x","none":null,"inner":{"n":2,"deeper":{"list":[1]}}}`
	for patch, want := range map[string]string{
		`{"n":{"$inc":1}}`:                                    "attributes.n",
		`{"new":{"a":{"$set":1}}}`:                            "attributes.new.a",
		`{"text":{"$inc":null,"$ref":1},"list":[{"$inc":1}]}`: "",
		`{"text":1,"list":{}}`:                                "attributes.list",
		`{"inner":{"deeper":{"list":{"0":"a"}}}}`:             "attributes.inner.deeper.list",
		`{"n":null,"list":3,"text":{"a":1},"none":{"a":1},"new":{"n":{}},"inner":{"list":{}},"deeper":{"list":{}}}`: "",
		`null`: "",
	} {
		got := ""
		if fault := CheckPatch(stored, patch); fault != nil {
			got = fault.Place
		}
		if got != want {
			t.Errorf("%s: got a fault at %q, want %q", patch, got, want)
		}
	}
}
