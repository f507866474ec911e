// Package cgroup reads a process's CPU quota. Go's runtime and automaxprocs reveal it only in whole CPUs, and ignore
// the quotas of parent groups.
package cgroup

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
)

// CPU describes a quota. The zero value means that there is none.
type CPU struct {
	Quota     float64       // in CPUs
	Throttled time.Duration // for how long the kernel has stopped the group, summed over the CPUs
}

// Read returns the lowest quota of this process's cgroup (v1 or v2) and its parents. root is the root directory.
func Read(root fs.FS) (lowest CPU) {
	// A container may see its own group in the place of a parent, so directories that are missing are skipped.
	for dir := groupDir(text(root, "proc/self/cgroup")); strings.HasPrefix(dir, mount); dir = path.Dir(dir) {
		// Only one version's files exist. v2 has both numbers in one, as in "50000 100000"; v1 has a file for each.
		var quota, period float64
		limit := text(root, dir+"/cpu.max") + text(root, dir+"/cpu.cfs_quota_us") + text(root, dir+"/cpu.cfs_period_us")
		if _, err := fmt.Sscan(limit, &quota, &period); err != nil || quota <= 0 { // "max" or -1 means no quota
			continue
		}

		if lowest.Quota == 0 || quota/period < lowest.Quota {
			lowest = CPU{Quota: quota / period, Throttled: throttled(text(root, dir+"/cpu.stat"))}
		}
	}

	return lowest
}

// mount is where the cgroups are, relative to the root directory.
const mount = "sys/fs/cgroup"

// groupDir returns the directory of the group that controls the CPU. Where both versions are mounted, that is v1's.
// groups has lines such as "4:cpu,cpuacct:/docker/1f" (v1) and "0::/system.slice/a.service" (v2).
func groupDir(groups string) (dir string) {
	for line := range strings.SplitSeq(groups, "\n") {
		_, line, _ = strings.Cut(line, ":")
		controllers, group, ok := strings.Cut(line, ":")
		if slices.Contains(strings.Split(controllers, ","), "cpu") {
			return path.Join(mount, "cpu", group)
		} else if ok && controllers == "" {
			dir = path.Join(mount, group)
		}
	}

	return dir
}

// throttled parses cpu.stat, which has the time in ns in v1, and in µs in v2.
func throttled(stat string) time.Duration {
	var ns, us int64
	for line := range strings.Lines(stat) { // at most one line matches
		_, _ = fmt.Sscanf(line, "throttled_time %d", &ns)
		_, _ = fmt.Sscanf(line, "throttled_usec %d", &us)
	}

	return time.Duration(ns) + time.Duration(us)*time.Microsecond
}

// text returns a file's content, or "" if it cannot be read.
func text(root fs.FS, name string) string {
	content, _ := fs.ReadFile(root, name)
	return string(content)
}
