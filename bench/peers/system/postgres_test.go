package system

import (
	"os"
	"testing"
	"time"

	"tandem/bench/peers/loop"
)

func TestPostgresServesARound(t *testing.T) {
	s := Postgres("")
	if _, err := os.Stat(s.Binary); err != nil {
		t.Skip("PostgreSQL is not installed")
	}

	dir, err := os.MkdirTemp("", "postgres-") // another user cannot enter the parent of t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)

	at := freeSite(dir)
	at.UniqueEmails = true
	c, processes, err := s.Start(t.Context(), s.Binary, at)
	defer Stop(processes)
	if err != nil {
		t.Fatal(err)
	}

	callers, _ := c.Callers(t.Context(), 4)
	if err := CheckUniqueEmails(t.Context(), callers[0]); err != nil {
		t.Error(err)
	}

	samples, err := loop.Run(t.Context(), loop.Round{Callers: callers, Users: 8, Accounts: true, Servers: c.Servers(),
		Operations: []string{loop.Read}, Duration: time.Second})
	if err != nil || samples[0].Requests == 0 || samples[0].Failed > 0 {
		t.Errorf("reading updated accounts: %+v, %v", samples, err)
	}

	samples, err = loop.RunCounter(t.Context(), loop.Round{Callers: callers, Duration: 100 * time.Millisecond})
	if err != nil || samples[0].Failed > 0 {
		t.Errorf("incrementing: %+v, %v", samples, err)
	}

	for _, step := range []struct {
		operation string
		version   int
		fails     bool
	}{{loop.Update, 0, true}, {loop.Create, 0, false}, {loop.Update, 1, false}, {loop.Read, 0, true}, {loop.Read, 1, false}} {
		if err := callers[0](t.Context(), step.operation, loop.SmallUser(100, step.version)); (err != nil) != step.fails {
			t.Errorf("%+v: %v", step, err)
		}
	}
}
