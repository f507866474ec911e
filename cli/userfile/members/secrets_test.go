package members

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestLeavingOutHarmlessMembersHidesNoSecret(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	pick := func(choices ...string) string { return choices[rng.IntN(len(choices))] }

	var value func(depth int) string
	object := func(depth int) string {
		var members []string
		for range rng.IntN(5) {
			members = append(members, `"`+pick("plan", "city", "tags", "tags", "password", "tokens", "name", "value")+`":`+value(depth+1))
		}
		return "{" + strings.Join(members, ",") + "}"
	}
	value = func(depth int) string {
		switch kind := rng.IntN(8); {
		case kind == 0 && depth < 3:
			return object(depth)
		case kind == 1 && depth < 3:
			return "[" + value(depth+1) + "," + value(depth+1) + "]"
		}
		return pick(`"a,b}"`, `"api_key"`, `"[{"`, `""`, `7`, `null`, `"x y"`, `"$2b$12$abcdefghijklmnopqrstuv"`, `"otpauth:x"`)
	}

	scanner := Scanner{verdicts: map[string]verdict{}}
	shortened := 0
	for range 5000 {
		text := []byte(object(0))
		got, _ := scan(&scanner, embedded{text: suspectMembers(&scanner, text)})
		if want, _ := scan(&scanner, embedded{text: text}); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("%s: got the secrets %v, want %v", text, got, want)
		}
		if got != nil && len(suspectMembers(&scanner, text)) < len(text) {
			shortened++
		}
	}
	if shortened < 500 {
		t.Errorf("only %d objects with secrets were shortened", shortened)
	}
}
