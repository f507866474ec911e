package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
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
			if !strings.Contains(manual, strings.TrimPrefix(line, "/usr/local/bin/")) {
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

	var users []string
	addUsers := func() {
		for range 100 {
			users = append(users, account(fmt.Sprint("u", len(users)), fmt.Sprint(len(users), "@x"), "nick"))
		}
		c.setAccounts(users...)
		written := float64(time.Now().UnixMilli()+1) / 1000
		await("the metric", func() bool {
			_, text, _ := strings.Cut(fetchText(c.client, "http://"+metrics+"/metrics"), "\n"+backupMetric)
			restorable, _ := strconv.ParseFloat(strings.TrimSpace(text), 64)
			return restorable > written
		})
	}

	var steps []string
	unit := readManual(t, "deploy/systemd/tandem-offsite.service")
	for _, m := range regexp.MustCompile(`(?m)^ExecStart=(.*)`).FindAllStringSubmatch(unit, -1) {
		steps = append(steps, m[1])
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
	run("restic init")
	addUsers()
	run(steps...)
	interruptUpload()

	copied, _ := filepath.Glob(site + "/tmp/tandem/shard-*")
	remove(site + "/tmp")
	addUsers()
	await("pruning", func() bool { return !exists(site + "/lib/tandem-backup/" + filepath.Base(copied[0])) })
	run(steps...)
	interruptUpload()

	killBackup()
	c.killNodes()
	remove(append(c.dataDirs(), site)...)

	run("restic restore latest --host tandem --no-lock --target /srv/rescue")
	target := startWithIndexes(t, "")
	target.tandemSays(0, []string{"restore", filepath.Join(site, "rescue", site, "tmp/tandem")}, "email is unique")
	target.expectAccounts(users...)
}
