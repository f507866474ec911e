package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestSettingsAreReloaded checks that both programs reload their settings on SIGHUP. Reloadable settings take effect
// immediately, those that need a restart are logged, and an invalid file changes nothing.
func TestSettingsAreReloaded(t *testing.T) {
	t.Parallel()
	succeed(t, buildAll())
	port := freePorts(t, 2)
	nodes := fmt.Sprintf("db-0=127.0.0.1:%d,db-1=127.0.0.1:1,db-2=127.0.0.1:2", port)
	for program, args := range map[string][]string{
		"node":    {"--name", "db-0", "--data", t.TempDir(), "--listen", fmt.Sprintf("127.0.0.1:%d", port)},
		"gateway": {"--listen", fmt.Sprintf("127.0.0.1:%d", port+1)},
	} {
		t.Run(program, func(t *testing.T) {
			dir := t.TempDir()
			file, log := filepath.Join(dir, "settings.yaml"), filepath.Join(dir, "log")
			set := func(text string) {
				succeed(t, os.WriteFile(file, []byte("nodes: "+nodes+"\n"+text), 0o644))
			}
			set("slow-request: 1s\n")
			out, err := os.Create(log)
			succeed(t, err)
			defer out.Close()
			command := exec.Command(filepath.Join(binaries, program), append(args, "--config", file)...)
			command.Stderr = out
			if err = command.Start(); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = command.Process.Kill(); _ = command.Wait() }()
			reads := func() (string, error) {
				text, err := os.ReadFile(log)
				return string(text), err
			}
			if program == "gateway" {
				awaitText(t, "the gateway", reads, "serving REST")
			}
			awaitPort(t, fmt.Sprintf("127.0.0.1:%d", map[string]int{"node": port, "gateway": port + 1}[program]))
			for _, step := range []struct{ text, said string }{
				{"slow-request: 2s\nmax-connections: 7\n", `taken=[slow-request] "after a restart"=[max-connections]`},
				{"slow-request: 2\n", "reload failed; keeping the current settings"},
				{"slow-request: -2s\n", "--slow-request: expected 0s to 1h0m0s, found -2s"},
				{"slow-reqest: 2s\n", `slow-reqest`},
				{"slow-request: 2s\nlog-format: json\n", `"taken":["log-format"]`},
			} {
				set(step.text)
				if err = command.Process.Signal(syscall.SIGHUP); err != nil {
					t.Fatal(err)
				}
				awaitText(t, program+" after "+strings.TrimSpace(step.text), reads, step.said)
			}
		})
	}
}

// TestSIGHUPDuringStartupIsNotFatal checks that SIGHUP does not kill a program that is still reading its settings. The
// settings file is a FIFO, so the program blocks opening it, and then rejects it.
func TestSIGHUPDuringStartupIsNotFatal(t *testing.T) {
	t.Parallel()
	succeed(t, buildAll())
	for _, program := range []string{"node", "gateway"} {
		pipe, says := filepath.Join(t.TempDir(), "settings.yaml"), strings.Builder{}
		succeed(t, syscall.Mkfifo(pipe, 0o644))
		command := exec.Command(filepath.Join(binaries, program), "--config", pipe)
		command.Stderr = &says
		succeed(t, command.Start())
		defer func() { _ = command.Process.Kill() }()
		awaitText(t, program, func() (string, error) { // returns where its threads are blocked in the kernel
			tasks, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/wchan", command.Process.Pid))
			waits := ""
			for _, task := range tasks {
				text, _ := os.ReadFile(task) // the thread may have exited
				waits += string(text) + " "
			}
			return waits, err
		}, "wait_for_partner")
		succeed(t, command.Process.Signal(syscall.SIGHUP))
		writer, err := os.OpenFile(pipe, os.O_RDWR, 0) // O_RDWR does not wait for a reader
		succeed(t, err)
		defer writer.Close()
		if err = command.Wait(); command.ProcessState.ExitCode() != 80 || !strings.Contains(says.String(), pipe+" is not a regular file") {
			t.Errorf("%s: got %v with output %s, want exit code 80 and an error about the settings file",
				program, err, says.String())
		}
	}
}

// TestReloadedOriginsApplyToExistingConnections checks that reloaded CORS origins also apply to existing connections.
func TestReloadedOriginsApplyToExistingConnections(t *testing.T) {
	t.Parallel()
	succeed(t, buildAll())
	address, file := fmt.Sprintf("127.0.0.1:%d", freePorts(t, 1)), filepath.Join(t.TempDir(), "settings.yaml")
	const nodes = "nodes: db-0=127.0.0.1:1,db-1=127.0.0.1:2,db-2=127.0.0.1:3\n"
	succeed(t, os.WriteFile(file, []byte(nodes), 0o644))
	command := exec.Command(filepath.Join(binaries, "gateway"), "--listen", address, "--config", file)
	succeed(t, command.Start())
	defer func() { _ = command.Process.Kill(); _ = command.Wait() }()
	awaitPort(t, address)
	client := http.Client{Transport: &http.Transport{}} // other tests close the idle connections of the default one
	allowed := func() (string, error) {
		request, err := http.NewRequest("GET", "http://"+address+"/livez", nil)
		if err != nil {
			return "", err
		}
		request.Header.Set("Origin", "https://example.org")
		answer, err := client.Do(request)
		if err != nil {
			return "", err
		}
		answer.Body.Close()
		return "allowed: " + answer.Header.Get("Access-Control-Allow-Origin") + ".", nil
	}
	awaitText(t, "the gateway", allowed, "allowed: .")
	succeed(t, os.WriteFile(file, []byte(nodes+"cors-origins: [https://example.org]\n"), 0o644))
	succeed(t, command.Process.Signal(syscall.SIGHUP))
	awaitText(t, "the gateway", allowed, "allowed: https://example.org.")
}
