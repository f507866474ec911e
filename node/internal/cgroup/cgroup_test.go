package cgroup

import (
	"testing"
	"testing/fstest"
	"time"
)

func TestRead(t *testing.T) {
	type files map[string]string
	for name, c := range map[string]struct {
		groups string
		files  files
		want   CPU
	}{
		"no cgroups":   {},
		"v2 unlimited": {"0::/\n", files{"cpu.max": "max 100000\n"}, CPU{}},
		"v1 unlimited": {"1:cpu:/\n", files{"cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100000\n"}, CPU{}},
		"v2 container": {"0::/\n", files{"cpu.max": "30000 100000\n", "cpu.stat": "nr_throttled 3\nthrottled_usec 7000\n"},
			CPU{0.3, 7 * time.Millisecond}},
		"v2 parent": {"0::/a/b\n", files{"a/b/cpu.max": "400000 100000\n", "a/cpu.max": "75000 50000\n"}, CPU{Quota: 1.5}},
		"v1 container beside v2": {"3:cpuset:/x\n2:cpu,cpuacct:/docker/1\n0::/y\n", files{"cpu/cpu.cfs_quota_us": "50000\n",
			"cpu/cpu.cfs_period_us": "100000\n", "cpu/cpu.stat": "throttled_time 9\n"}, CPU{0.5, 9}},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}}
		for file, content := range c.files {
			root[mount+"/"+file] = &fstest.MapFile{Data: []byte(content)}
		}
		if got := Read(root); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
