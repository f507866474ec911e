package shard

import (
	"math"
	"regexp"
	"strings"
	"testing"

	"tandem/shard/space"
)

// benchSpace returns the compacted sizes of the users of "bench space", with the named parts.
func benchSpace(users uint64, names string) Space {
	perUser := map[string]uint64{"email": 50, "group": 42, "email:unique": 82, "attributes.a:unique": 82, EventsPart: 150,
		"created": 45}
	s := Space{JSON: 125 * users, Users: 118 * users, Nodes: 3, Shards: 24, Parts: map[string]uint64{},
		EmailLookup: strings.Contains(names, "email:unique")}
	for name := range strings.FieldsSeq(names) {
		s.Parts[name] = perUser[name] * users
	}

	return s
}

func TestTheEstimateOfSpaceMatchesMeasurements(t *testing.T) {
	for names, measured := range map[string]float64{"email": 1.37, "email:unique": 1.59, "email group": 1.72,
		"group email:unique": 1.93} {
		s := benchSpace(1e6, names)
		total, needsForce, warning := JudgeSpace(s)
		ratio := float64(total) / float64(s.JSON)
		if math.Abs(ratio-measured) > 0.1 || needsForce || (warning != "") != (uncompacted*measured > space.MaxRatio) {
			t.Errorf("%s: got %.2f, needsForce %t and %q, but measured %.2f", names, ratio, needsForce, warning, measured)
		}
	}
}

func TestFollowingTheAdviceOnSpaceEndsTheWarning(t *testing.T) {
	step := regexp.MustCompile("drop ([^`]+)`|--event-retention")

	for names, want := range map[string]string{
		"email email:unique":                     "email",
		"email group email:unique":               "email group",
		"email group created":                    "created",
		"email group events":                     "events",
		"email email:unique attributes.a:unique": "email attributes.a:unique",
	} {
		s := benchSpace(1e6, names)
		_, _, warning := JudgeSpace(s)

		var dropped []string
		for _, match := range step.FindAllStringSubmatch(warning, -1) {
			name := strings.Replace(match[1], " --unique", UniqueSuffix, 1)
			if name == "" {
				name = EventsPart
			}
			dropped = append(dropped, name)
			delete(s.Parts, name)
		}

		if _, _, after := JudgeSpace(s); after != "" || strings.Join(dropped, " ") != want {
			t.Errorf("%s: got %q and then %q, want advice on %s and then none", names, warning, after, want)
		}
		if strings.Contains(warning, "also finds users") != (s.Parts["email:unique"] > 0) {
			t.Errorf("%s: only a constraint that stays can replace the index, but got %q", names, warning)
		}
	}
}

func TestSpaceAtTheEdges(t *testing.T) {
	unverified := benchSpace(1e6, "email email:unique")
	unverified.EmailLookup = false

	for name, c := range map[string]struct {
		space      Space
		needsForce bool
		says       string
	}{
		"a small cluster":                    {benchSpace(1e4, "email group email:unique"), false, ""},
		"one that has outgrown its constant": {benchSpace(3e4, "email group email:unique"), false, "drop email"},
		"only events":                        {Space{Parts: map[string]uint64{EventsPart: 1e9}}, false, ""},
		"no lookups yet":                     {unverified, false, "if no client filters by email"},
		"no lookups later": {Space{JSON: 1e9, Users: 18e8, Parts: map[string]uint64{"email": 1e8, "email:unique": 2e8},
			EmailLookup: true}, false, "if no client filters by email"},
		"room for events":    {benchSpace(1e6, "email events"), false, "share 65 MiB"},
		"no room for events": {benchSpace(1e6, "email group events"), false, "--event-retention 0"},
		"random attributes":  {Space{JSON: 1e9, Users: 19e8}, false, "users alone"},
		"exactly twice":      {Space{JSON: 1e9, Users: 1e9, Parts: map[string]uint64{"group": 1e9}}, false, "drop group"},
		"one byte too large": {Space{JSON: 1e9, Users: 1e9, Parts: map[string]uint64{"group": 1e9 + 1}}, true, "drop group"},
		"a field index": {Space{JSON: 1e9, Users: 1e9, Parts: map[string]uint64{"attributes.$a": 1e9 + 1}}, true,
			"drop 'attributes.$a'` if queries by that field may scan"},
		"a constraint": {Space{JSON: 1e9, Users: 1e9, Parts: map[string]uint64{"attributes.$a:unique": 2e9}}, false,
			"drop 'attributes.$a' --unique"},
	} {
		_, needsForce, warning := JudgeSpace(c.space)
		if needsForce != c.needsForce || !strings.Contains(warning, c.says) || (warning == "") != (c.says == "") {
			t.Errorf("%s: got %t and %q, want %t and %q", name, needsForce, warning, c.needsForce, c.says)
		}
	}
}
