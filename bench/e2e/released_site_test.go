package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"tandem/cli/dev"
)

// The release's binaries write the files of these tests each time, because they contain keys and depend on the date.

// siteRelease returns the directory of the binaries of the last release, which the Makefile names.
func siteRelease(t *testing.T) string {
	t.Helper()
	makefile, err := os.ReadFile("../../Makefile")
	succeed(t, err)
	commit := regexp.MustCompile(`(?m)^RELEASE := (\w+)$`).FindSubmatch(makefile)[1]

	bin, err := filepath.Abs(fmt.Sprintf("../../bin/release-%s/bin", commit))
	succeed(t, err)
	if _, err := os.Stat(bin + "/node"); err != nil {
		t.Skip("needs make build-release")
	}
	succeed(t, buildAll())
	return bin
}

// shellIn runs a script in a directory, and returns its output. The script exports the variables that it sets.
func shellIn(t *testing.T, dir, bin, script string) (string, error) {
	cmd := exec.CommandContext(t.Context(), "sh", "-aec", script)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return string(out), err
}

// Each machine is a directory and a loopback address. Only the paths and addresses in its settings are changed.
func TestReleasedHostArchivesRunThisBuild(t *testing.T) {
	t.Parallel()
	released, site, port := siteRelease(t), t.TempDir(), freePorts(t, 3)
	run := func(bin, script string) {
		t.Helper()
		_, err := shellIn(t, site, bin, script)
		succeed(t, err)
	}
	await := func(script string, texts ...string) {
		t.Helper()
		awaitText(t, script, func() (string, error) { return shellIn(t, site, binaries, script) }, texts...)
	}

	run(released, fmt.Sprintf(`node certs init --hosts 127.0.0.1
		printf 'db-0 127.0.0.1 gateway:%d\ndb-1 127.0.0.2\ndb-2 127.0.0.3 backup\n' >certs/machines
		touch certs/offsite.env
		node certs pack
		cp certs/admin.env .
		for i in 0 1 2; do
			mkdir db-$i
			tar -xf certs/db-$i.tar -C db-$i
			sed -Ei "s,([ =])(/etc/|/var/),\1$PWD/db-$i\2,; s/0\.0\.0\.0/127.0.0.$((i+1))/; s/:7400/:%d/g; s/:7500/:%d/" \
				db-$i/etc/tandem/*.*
		done`, port, port+1, port+2))

	// One machine has already received an update from this build.
	run(binaries, "node certs renew; node certs pack; tar -xf certs/db-1.update.tar -C db-1")

	for _, service := range []string{"db-0 node", "db-1 node", "db-2 node", "db-0 gateway"} {
		machine, program, _ := strings.Cut(service, " ")
		local := strings.NewReplacer("/usr/local/bin/tandem-", binaries+"/", "/etc/", site+"/"+machine+"/etc/")
		argv := strings.Fields(local.Replace(unitSetting(t, program, "ExecStart")))
		p, err := dev.Launch(site, service, argv)
		succeed(t, err)
		t.Cleanup(func() {
			if dev.HasExited(p) {
				t.Error(dev.DescribeEnd(p))
			}
			dev.StopProcesses([]dev.Process{p}, dev.StopGrace)
		})
	}

	await("node --config db-1/etc/tandem/node.yaml --caught-up; . ./admin.env; tandem status")
	run(binaries, ". ./admin.env; tandem import "+accountsFile(t, account("ada", "ada@x", "")))
	await(". db-2/etc/tandem/backup.env; tandem backup ./copy; tandem restore ./copy --dry-run", "1 user")
}

func TestReleasedOffsiteCopiesAreRestoredAndContinued(t *testing.T) {
	if _, err := exec.LookPath("restic"); err != nil {
		t.Skip("restic is not installed")
	}
	t.Parallel()
	released, site := siteRelease(t), t.TempDir()
	c, target := startWithIndexes(t, ""), startWithIndexes(t, "")
	run := func(bin, script string) string {
		t.Helper()
		out, err := shellIn(t, site, bin, "RESTIC_REPOSITORY=$PWD/repository RESTIC_PASSWORD=test RESTIC_HOST=site "+
			"RESTIC_CACHE_DIR=$PWD/cache TANDEM_KEEP_WITHIN=3m TANDEM_GATEWAY=http://"+c.plan.HTTP+"\n"+script)
		succeed(t, err)
		return out
	}
	const upload = "tandem backup ./backup; tandem offsite backup --copy-to stage"

	ada := account("ada", "ada@x", "nick")
	c.setAccounts(ada)
	run(released, "restic init; "+upload)

	run(binaries, "restic restore latest --host tandem --no-lock --target rescue")
	target.mustTandem("restore", filepath.Join(site, "rescue", site, "stage"))
	target.expectAccounts(ada)

	if out := run(binaries, upload); !strings.Contains(out, `"3m" means 3 months`) {
		t.Errorf("the output does not say how --keep-within was read:\n%s", out)
	}

	// With another host or tag, the release's copies would never expire.
	var groups []struct{ Snapshots []any }
	list := run(binaries, "restic snapshots --json --no-lock --host tandem --group-by tags,paths")
	if err := json.Unmarshal([]byte(list), &groups); err != nil || len(groups) != 1 || len(groups[0].Snapshots) != 2 {
		t.Errorf("got %s (error: %v), want one group of two copies", list, err)
	}
}
