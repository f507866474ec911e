package shard

import (
	"strings"
	"testing"
)

func TestWhyAlone(t *testing.T) {
	for want, before := range map[string]BeforeAlone{
		"db-2 gave up: too large":  {Witness: "db-2", WitnessError: "too large", WitnessLate: true},
		"needs a snapshot":         {Witness: "db-2", NeedsSnapshot: true},
		"db-2 stopped responding":  {Witness: "db-2", WitnessLate: true},
		"db-2 lost its data":       {Witness: "db-2"},
		"--alone-after 0":          {Known: true},
		"when the leader started":  {Enabled: true},
		"no third node responded ": {Enabled: true, Known: true},
	} {
		if got := WhyAlone(before); !strings.Contains(got, want) {
			t.Errorf("%+v: got %q, want it to contain %q", before, got, want)
		}
	}
}
