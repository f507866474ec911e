package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"tandem/bench/peers/system"
)

func TestJobsRunOnRealClusters(t *testing.T) {
	bin, _ := filepath.Abs("../../bin")
	p := plan{Systems: []system.System{system.Tandem(bin), system.Postgres("")}, Files: t.TempDir(), Progress: t.Output(),
		Site: system.Site{Dir: os.TempDir(), Port: 8100}} // above the ports of the tests in system, which run meanwhile
	for system.CheckPorts(p.Site) != nil && p.Site.Port < 8400 {
		p.Site.Port += system.Ports
	}
	for _, s := range p.Systems {
		if _, err := os.Stat(s.Binary); err != nil {
			t.Skip(s.Name, "is not installed")
		}
	}

	measured := 0
	for _, load := range loadsOf(flags{Only: "jobs", Users: 500, Duration: 100 * time.Millisecond}) {
		samples, err := runRounds(t.Context(), p, load, 1)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range samples {
			if s.Requests == 0 || s.Failed > 0 {
				t.Errorf("got %+v", s)
			}
		}
		measured += len(samples)
	}
	if measured != 10 {
		t.Errorf("got %d samples, want five for each system", measured)
	}
}
