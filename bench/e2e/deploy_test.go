package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// TestUnits runs systemd-analyze on the units, with their program paths replaced by those of the test binaries.
func TestUnits(t *testing.T) {
	t.Parallel()
	verify, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("systemd-analyze is not installed")
	}
	if err := buildAll(); err != nil {
		t.Fatal(err)
	}
	units, err := filepath.Glob(filepath.Join(deployDir, "systemd", "*.service"))
	if err != nil || len(units) != 4 {
		t.Fatalf("got units %v, error %v; want 4 units", units, err)
	}
	for _, unit := range units {
		text, err := os.ReadFile(unit)
		if err != nil {
			t.Fatal(err)
		}
		at := filepath.Join(t.TempDir(), filepath.Base(unit))
		text = bytes.ReplaceAll(text, []byte("/usr/local/bin/tandem "), []byte(binaries+"/tandem "))
		if err = os.WriteFile(at, bytes.ReplaceAll(text, []byte("/usr/local/bin/tandem-"), []byte(binaries+"/")), 0o644); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command(verify, "verify", "--man=no", at).CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("%s: %v\n%s", unit, err, out)
		}
	}
}

// unitSetting returns the value of a key in a program's systemd unit.
func unitSetting(t *testing.T, program, key string) string {
	t.Helper()
	unit := readManual(t, "deploy/systemd/tandem-"+program+".service")
	found := regexp.MustCompile(`(?m)^` + key + `=(.*)`).FindStringSubmatch(unit)
	if found == nil {
		t.Fatalf("the %s's unit has no %s", program, key)
	}
	return found[1]
}

func TestUnitsGiveUpRestarting(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"node", "gateway"} {
		number := func(key string) int {
			n, err := strconv.Atoi(unitSetting(t, program, key))
			if err != nil {
				t.Fatal(err)
			}
			return n
		}

		// Half of the interval is left for the failed starts themselves.
		retries, interval := number("StartLimitBurst")*number("RestartSec"), number("StartLimitIntervalSec")
		if retries < 60 || retries > interval/2 {
			t.Errorf("the %s is retried for %d s, want 60 to %d s", program, retries, interval/2)
		}
	}
}

func TestUnitsAllowTheExampleAuditLog(t *testing.T) {
	t.Parallel()
	want := "audit-log: /var/log/" + unitSetting(t, "gateway", "LogsDirectory") + "/"
	if !strings.Contains(readManual(t, "deploy/examples/gateway.yaml"), want) {
		t.Errorf("the example configuration lacks %q", want)
	}
}
