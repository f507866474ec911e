package e2e

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/cli/dev"
)

// startAsUnit runs a program as systemd does with Type=notify. It returns the first notification, or else the exit
// status and the output.
func startAsUnit(t *testing.T, argv []string) string {
	socket, err := net.ListenPacket("unixgram", "@tandem-test-"+rand.Text())
	succeed(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	command := exec.CommandContext(ctx, argv[0], argv[1:]...)
	command.Dir, command.Env = t.TempDir(), append(os.Environ(), "NOTIFY_SOCKET="+socket.LocalAddr().String())

	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // as under systemd; Linux may share CPU time by session
	ended := make(chan string)
	go func() {
		out, err := command.CombinedOutput()
		socket.Close()
		ended <- fmt.Sprintf("%v: %s", err, out)
	}()

	message := make([]byte, 4096)
	n, _, _ := socket.ReadFrom(message) // fails once the program has ended
	cancel()

	return cmp.Or(string(message[:max(n, 0)]), <-ended)
}

func TestStartDoesNotWaitForOtherProcesses(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	commands := dev.Commands(plan)
	joiner := []string{commands[0][0], "--name", "db-3", "--listen", plan.Addrs[1], "--data", "data",
		"--join", "db-0=" + plan.Addrs[0]}

	for _, argv := range [][]string{commands[0], joiner, commands[3]} {
		if got := startAsUnit(t, argv); got != "READY=1\nSTATUS=" {
			t.Errorf("%v: got %q, want a notification without trouble", argv, got)
		}
		if got := startAsUnit(t, append(argv, "--certs", "missing")); !strings.HasPrefix(got, "exit status 1") {
			t.Errorf("%v without its certificates: got %q, want a failure", argv, got)
		}
	}
}

func TestStartTellsSettingsFromAFailingDisk(t *testing.T) {
	t.Parallel()
	if out, err := exec.Command("unshare", "-rm", "true").CombinedOutput(); err != nil {
		t.Skipf("cannot create a mount namespace: %v: %s", err, out)
	}
	commands := dev.Commands(planTest(t, 3))
	node := slices.Concat(commands[0], []string{"--data", "disk/data"})
	gateway := slices.Concat(commands[3], []string{"--audit-log", "disk/audit"})
	const confine, failed, waits = "mount -o remount,bind,ro disk", "(?s)^exit status 1.*", "^READY=1\nSTATUS=waiting.*"

	for _, c := range []struct {
		argv        []string
		setup, want string
	}{
		{node, confine, failed + "systemctl edit tandem-node.*ReadWritePaths=disk/data "},
		{node, "mkdir disk/data; " + confine, failed + "ReadWritePaths=disk/data "},
		{node, "chmod 500 disk", failed + "owner"},
		{node, "mkdir -m 500 disk/data", failed + "owner"},
		{node, "install -D -m 0 /dev/null disk/data/damaged.json", failed + "damaged.json.*owner"},
		{node, "install -D -m 0 /dev/null disk/data/foreign", "^READY=1\nSTATUS=$"},
		{node, "mount --options-mode ignore -o remount,ro disk; mount -o remount,bind,rw disk", waits + "read-only"},
		{node, "fallocate -l 47m disk/filler", waits + "no space"},
		{gateway, confine, failed + "systemctl edit tandem-gateway.*ReadWritePaths=disk "},
		{gateway, "chmod 500 disk", failed + "owner"},
	} {
		// Without capabilities, root is subject to permissions.
		script := "mkdir disk; mount -t tmpfs -o size=48m none disk; " + c.setup + `; exec setpriv --bounding-set -all "$@"`
		got := startAsUnit(t, append([]string{"unshare", "-rm", "sh", "-ec", script, "sh"}, c.argv...))
		if !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s after %q: got %q, want %q", filepath.Base(c.argv[0]), c.setup, got, c.want)
		}
	}
}
