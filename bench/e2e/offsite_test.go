package e2e

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/internal/slow"
)

const backupMetric = "tandem_backup_restorable_timestamp_seconds"

// TestRestoreFromResticAlone runs the commands of the systemd units, which are those of the manual.
func TestRestoreFromResticAlone(t *testing.T) {
	if _, err := exec.LookPath("restic"); err != nil {
		t.Skip("restic is not installed")
	}
	t.Parallel()
	c, site, repository := startWithIndexes(t, "email:unique"), t.TempDir(), t.TempDir()
	metrics := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	manual := readManual(t, "docs/backup.md")

	local := strings.NewReplacer("/usr/local/bin", binaries, "/var/", site+"/", "/srv/", site+"/", "${KEEP}", "300ms",
		"${METRICS_LISTEN}", metrics)
	command := func(line string) *exec.Cmd {
		words := strings.Fields(local.Replace(line))
		cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
		cmd.Env = append(os.Environ(), "TANDEM_GATEWAY=http://"+c.plan.HTTP, "RESTIC_REPOSITORY="+repository,
			"RESTIC_PASSWORD=test", "RESTIC_CACHE_DIR="+site+"/cache")
		return cmd
	}
	run := func(lines ...string) {
		for _, line := range lines {
			if !strings.Contains(manual, line) {
				t.Errorf("the manual lacks %q", line)
			}
			if out, err := command(line).CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", line, err, out)
			}
		}
	}
	start := func(cmd *exec.Cmd) (kill func()) {
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		kill = func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }
		t.Cleanup(kill)
		return kill
	}
	await := func(what string, done func() bool) {
		for end := time.Now().Add(2 * time.Minute); !done(); time.Sleep(5 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("timed out waiting for ", what)
			}
		}
	}
	remove := func(dirs ...string) {
		for _, dir := range dirs {
			if err := os.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
		}
	}
	exists := func(pattern string) bool {
		found, _ := filepath.Glob(pattern)
		return len(found) > 0
	}

	gauge := func(name string) (value float64) {
		_, text, _ := strings.Cut(fetchText(c.client, "http://"+metrics+"/metrics"), "\n"+name)
		if _, err := fmt.Sscan(text, &value); err != nil {
			return -1
		}
		return value
	}

	var users []string
	addUsers := func() {
		for range 100 {
			users = append(users, account(fmt.Sprint("u", len(users)), fmt.Sprint(len(users), "@x"), "nick"))
		}
		c.setAccounts(users...)
		written := float64(time.Now().UnixMilli()+1) / 1000
		await("the metric", func() bool { return gauge(backupMetric) > written })
	}

	offsite := func(says string) {
		out, err := command(unitSetting(t, "offsite", "ExecStart") + " --copy-to /var/tmp/tandem").CombinedOutput()
		if (err == nil) != (says == "") || !strings.Contains(string(out), says) {
			t.Fatalf("got %v, want the error %q:\n%s", err, says, out)
		}
	}
	if err := os.Mkdir(site+"/tmp", 0o700); err != nil {
		t.Fatal(err)
	}
	// An input that never ends keeps restic from finishing before it is killed.
	interruptUpload := func() {
		upload := command("restic backup --host tandem --stdin")
		if _, err := upload.StdinPipe(); err != nil {
			t.Fatal(err)
		}
		defer start(upload)()
		await("restic's lock", func() bool { return exists(repository + "/locks/" + strings.Repeat("?", 64)) })
	}

	killBackup := start(command(unitSetting(t, "backup", "ExecStart") + " --interval 50ms"))
	addUsers()
	const copiedAt = "tandem_backup_offsite_timestamp_seconds"
	untried := gauge(copiedAt)
	offsite("ReadWritePaths=" + repository)
	failed, before := gauge(copiedAt), float64(time.Now().Unix())
	run("restic init")
	offsite("")
	if done := gauge(copiedAt); untried != -1 || failed != 0 || done < before {
		t.Errorf("got the times %v, %v and %v, want none, 0 and at least %v", untried, failed, done, before)
	}
	interruptUpload()

	copied, _ := filepath.Glob(site + "/lib/tandem-backup/shard-*")
	addUsers()
	await("pruning", func() bool { return !exists(copied[0]) })
	offsite("")
	interruptUpload()

	killBackup()
	c.killNodes()
	target, dir := startWithIndexes(t, ""), site+"/lib/tandem-backup"
	target.tandemSays(1, []string{"backup", dir}, "mv '"+dir)
	remove(append(c.dataDirs(), dir, site+"/cache")...)

	// The rebuilt site's services run before anyone restores.
	target.tandemSays(0, []string{"backup", dir})
	offsite("restore it first")

	run("restic restore latest --host tandem --no-lock --target /srv/rescue")
	if exists(filepath.Join(site, "rescue", site, "tmp/tandem/*.lock")) {
		t.Error("the restored copy is marked as temporary")
	}
	target.tandemSays(0, []string{"restore", filepath.Join(site, "rescue", site, "tmp/tandem")}, "email is unique")
	target.expectAccounts(users...)
}

func TestOffsiteKeepsTheCopiesThatARescueNeeds(t *testing.T) {
	slow.Test(t, "a variation of TestRestoreFromResticAlone")
	if _, err := exec.LookPath("restic"); err != nil {
		t.Skip("restic is not installed")
	}
	t.Parallel()
	ours, theirs, repository, stage := t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()+"/tandem"
	c, other := startWithIndexes(t, ""), startWithIndexes(t, "")
	c.tandemSays(0, []string{"backup", ours})
	other.tandemSays(0, []string{"backup", theirs})
	other.killNodes()

	cache := t.TempDir()
	run := func(failure, program string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env = append(os.Environ(), "RESTIC_REPOSITORY="+repository, "RESTIC_PASSWORD=test", "RESTIC_CACHE_DIR="+cache)
		out, err := cmd.CombinedOutput()
		if (err == nil) != (failure == "") || !strings.Contains(string(out), failure) {
			t.Fatalf("%q: got %v, want the error %q:\n%s", args, err, failure, out)
		}
		return string(out)
	}
	offsite := func(failure string, copies int, args ...string) {
		t.Helper()
		run(failure, binaries+"/tandem", append([]string{"offsite", "--copy-to", stage}, args...)...)
		if found, _ := os.ReadDir(repository + "/snapshots"); len(found) != copies {
			t.Fatalf("%q left %d copies, want %d", args, len(found), copies)
		}
	}

	// Release 00331e70 could leave the untagged copies of two clusters.
	run("", "restic", "init")
	run("", "restic", "backup", "--host", "tandem", "--time", "2020-01-01 12:00:00", theirs)
	run("", "restic", "backup", "--host", "tandem", "--time", "2020-02-01 12:00:00", ours)
	offsite("belongs to another cluster", 2, theirs)
	offsite("exists", 2, ours, "--copy-to", ours)
	offsite("--keep-within", 2, ours, "--keep-within", "90min")

	// The last state of a stopped backup is uploaded once. An idle cluster's backup has a new one after each run.
	c.tandemSays(0, []string{"backup", ours})
	offsite("has not advanced", 2, ours, "--max-age", "1ms")
	if list := run("", "restic", "snapshots"); !strings.Contains(list, "2020-01-01") || strings.Contains(list, "2020-02-") {
		t.Errorf("want only our own old copy to expire:\n%s", list)
	}
	offsite("has not advanced", 2, ours, "--max-age", "1ms")
	if text, err := os.ReadFile(ours + "/offsite"); err != nil || len(text) > 0 {
		t.Errorf("got the record %q and the error %v, want an attempt without a success", text, err)
	}

	// restic 0.14 succeeds in listing the others if it cannot decrypt a snapshot.
	junk := make([]byte, 100)
	if err := os.WriteFile(fmt.Sprintf("%s/snapshots/%x", repository, sha256.Sum256(junk)), junk, 0o600); err != nil {
		t.Fatal(err)
	}
	offsite("snapshot", 3, ours)
}
