package proc

import (
	"runtime"
	"testing"
)

func TestColocatedProcessesAreCounted(t *testing.T) {
	for _, c := range []struct {
		nodes   string
		setting uint16
		want    int
	}{
		{"a=127.0.0.1:1,b=localhost:2,c=[::1]:3", 0, 4},
		{"a=10.0.0.1:1,b=db-1:1,c=db-2:1", 0, 1},
		{"a=db-0:1,b=db-1:1,c=db-2:1", 4, 4},
		{"a=127.0.0.1:1,b=127.0.0.1:2,c=127.0.0.1:3", 1, 1},
	} {
		nodes, err := ParseNodes(c.nodes)
		if got := colocated(CPUSettings{c.setting}, nodes); err != nil || got != c.want {
			t.Errorf("%s with --colocated %d: got %d and %v, want %d", c.nodes, c.setting, got, err, c.want)
		}
	}
}

func TestOnlyCrowdedProcessesGetOneThread(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))

	cpus := uint16(runtime.NumCPU())
	for _, c := range []struct {
		env       string
		processes uint16
		want      int
	}{{"", cpus, 3}, {"", cpus + 1, 1}, {"3", cpus + 1, 3}} {
		t.Setenv("GOMAXPROCS", c.env)
		runtime.GOMAXPROCS(3)

		ShareCPUs(CPUSettings{c.processes}, nil)
		if got := runtime.GOMAXPROCS(0); got != c.want {
			t.Errorf("%+v: got GOMAXPROCS %d", c, got)
		}
	}
}
