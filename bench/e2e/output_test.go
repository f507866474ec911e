package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tandem/bench/workload"
	"tandem/cli/dev"
)

// pipeSize is the capacity of the pipes that these tests leave unread: the smallest possible.
const pipeSize = 4096

// fullPipe returns the ends of a full pipe. Writes block until it is read.
func fullPipe(t *testing.T) (reader, writer *os.File) {
	t.Helper()
	ends := [2]int{}
	succeed(t, unix.Pipe2(ends[:], unix.O_CLOEXEC))
	size, err := unix.FcntlInt(uintptr(ends[1]), unix.F_SETPIPE_SZ, pipeSize)
	if err == nil {
		_, err = unix.Write(ends[1], bytes.Repeat([]byte("\n"), size))
	}
	succeed(t, err)
	return os.NewFile(uintptr(ends[0]), "reader"), os.NewFile(uintptr(ends[1]), "writer")
}

// startInto restarts process i of the cluster with its output redirected to a file.
func (c *testCluster) startInto(i int, output *os.File) {
	c.t.Helper()
	argv := dev.Commands(c.plan)[i]
	p := c.processes[i]
	p.Cmd, p.Gone = exec.Command(argv[0], argv[1:]...), make(chan struct{})
	p.Cmd.Stdout, p.Cmd.Stderr = output, output
	p.Cmd.Env = append(os.Environ(), "TANDEM_DRAIN=0s")
	p.Cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // like its peers, because Linux may share CPU time by session
	succeed(c.t, p.Cmd.Start())
	output.Close()
	go func() {
		_ = p.Cmd.Wait() // ProcessState has the outcome
		close(p.Gone)
	}()
	c.processes[i] = p
}

// leave stops process i with SIGTERM, and checks that it exits successfully.
func (c *testCluster) leave(i int) {
	c.t.Helper()
	p := c.processes[i]
	succeed(c.t, p.Cmd.Process.Signal(syscall.SIGTERM))
	select {
	case <-p.Gone:
	case <-time.After(patience):
		c.t.Fatalf("%s did not exit after SIGTERM", p.Name)
	}
	if !p.Cmd.ProcessState.Success() {
		c.t.Errorf("%s: got %v, want exit code 0", p.Name, p.Cmd.ProcessState)
	}
}

// fillUsers creates n users across the shards, and returns a function that checks that all of them can be read.
func (c *testCluster) fillUsers(n int) func() {
	c.t.Helper()
	for i := range n {
		c.eventually(http.StatusCreated, "POST", "/api/user/", userJSON(workload.User{ID: fmt.Sprint("u", i), Name: "n"}))
	}
	return func() {
		c.t.Helper()
		for i := range n {
			c.eventually(http.StatusOK, "GET", fmt.Sprint("/api/user/u", i), "")
		}
	}
}

// TestLogsThatNobodyReads redirects the output of the first node and of the gateway. Each step ends with both stopped.
func TestLogsThatNobodyReads(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	look := c.fillUsers(50)
	c.kill(0)
	c.kill(c.plan.Nodes)

	checkUnreadLogDoesNotBlockServing(t, c, look)
	checkUnreadLogDoesNotBlockShutdown(t, c)
	checkLogPipeWithoutAReader(t, c, look)
}

// checkUnreadLogDoesNotBlockServing has both log to pipes that are full from the start. They still start, serve all users
// and shut down gracefully, and their log lines can be read later.
func checkUnreadLogDoesNotBlockServing(t *testing.T, c *testCluster, look func()) {
	readers := []*os.File{}
	for _, i := range []int{0, c.plan.Nodes} {
		reader, writer := fullPipe(t)
		defer reader.Close()
		c.startInto(i, writer)
		c.await(i)
		readers = append(readers, reader)
	}
	c.settle()
	look()
	for i, reader := range readers {
		output := make(chan string, 1)
		go func() {
			text, _ := io.ReadAll(reader)
			output <- string(text)
		}()
		c.leave([]int{0, c.plan.Nodes}[i])
		text := <-output
		for _, want := range []string{"msg=serving", "msg=\"serving REST\"", "msg=stopping"} {
			if (i == 0) == strings.Contains(want, "REST") {
				continue
			}
			if !strings.Contains(text, want) {
				t.Errorf("want %s in the log: %.2000q", want, strings.TrimLeft(text, "\n"))
			}
		}
	}
}

// checkUnreadLogDoesNotBlockShutdown checks that a stopping process waits only briefly to write its last log lines.
func checkUnreadLogDoesNotBlockShutdown(t *testing.T, c *testCluster) {
	for _, i := range []int{c.plan.Nodes, 0} {
		reader, writer := fullPipe(t)
		defer reader.Close()
		c.startInto(i, writer)
		c.await(i)
		c.leave(i)
	}
}

// checkLogPipeWithoutAReader checks that both keep running, and report how many lines they dropped.
func checkLogPipeWithoutAReader(t *testing.T, c *testCluster, look func()) {
	for _, i := range []int{0, c.plan.Nodes} {
		reader, writer, err := os.Pipe()
		succeed(t, err)
		reader.Close()
		c.startInto(i, writer)
		c.await(i)
	}
	c.settle()
	look()
	line, err := dev.Query(c.plan.Addrs[0], "STATUS")
	var status struct{ LogDropped uint64 }
	if err == nil {
		err = json.Unmarshal([]byte(line), &status)
	}
	if err != nil || status.LogDropped == 0 {
		t.Errorf("the node reports %d dropped log lines, want at least 1 (error %v, response %q)",
			status.LogDropped, err, line)
	}
	metrics, name := c.must(http.StatusOK, "GET", "/metrics", "").body, "\ntandem_log_lines_dropped_total "
	if !strings.Contains(metrics, name) || strings.Contains(metrics, name+"0\n") {
		t.Error("the gateway reports no dropped log lines, want at least 1")
	}
	c.leave(c.plan.Nodes)
	c.leave(0)
}

// TestStartupErrorIsPrinted checks that a process that fails at startup prints the reason before it exits.
func TestStartupErrorIsPrinted(t *testing.T) {
	t.Parallel()
	succeed(t, buildAll())
	for _, c := range []struct {
		program string
		args    []string
		want    string
	}{
		{"node", []string{"--bogus"}, "unknown flag --bogus"},
		{"gateway", []string{"--bogus"}, "unknown flag --bogus"},
		{"gateway", []string{"status"}, "use the program tandem"},
		{"node", []string{"--name", "db-0", "--nodes", "db-0"}, "node: bad settings: --nodes"},
		{"gateway", []string{"--nodes", "db-0"}, "gateway: bad settings: --nodes"},
	} {
		out, err := exec.Command(filepath.Join(binaries, c.program), c.args...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), c.want) {
			t.Errorf("%s %v: got error %v and output %q, want a failure with %q", c.program, c.args, err, out, c.want)
		}
	}
}

// TestLoggingToATerminalFromTheBackground checks that a background process is not suspended when it logs to a terminal
// with TOSTOP set.
func TestLoggingToATerminalFromTheBackground(t *testing.T) {
	t.Parallel()
	succeed(t, buildAll())
	master, terminal := openTerminal(t)
	defer master.Close()
	go func() { _, _ = io.Copy(io.Discard, master) }()
	address := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	// The shell enables job control, runs the gateway in the background, and stays until its own input is closed.
	shell := exec.Command("sh", "-c", `set -m; "$0" "$@" & cat >/dev/null; kill -9 $!`,
		filepath.Join(binaries, "gateway"), "--listen", address,
		"--nodes", "db-0=127.0.0.1:1,db-1=127.0.0.1:2,db-2=127.0.0.1:3")
	shell.Stdout, shell.Stderr = terminal, terminal
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true, Ctty: 1}
	alive, err := shell.StdinPipe()
	if err == nil {
		err = shell.Start()
	}
	terminal.Close()
	succeed(t, err)
	defer func() {
		alive.Close()
		_ = shell.Wait()
	}()
	client := http.Client{Timeout: time.Second}
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		response, err := client.Get("http://" + address + "/healthz")
		if err == nil {
			response.Body.Close()
			return
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

// openTerminal returns both ends of a new pseudo-terminal that suspends background processes that write to it.
func openTerminal(t *testing.T) (master, terminal *os.File) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	succeed(t, err)
	fd, number := int(master.Fd()), 0
	if err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err == nil {
		number, err = unix.IoctlGetInt(fd, unix.TIOCGPTN)
	}
	if err == nil {
		terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	var settings *unix.Termios
	if err == nil {
		settings, err = unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
	}
	if err == nil {
		settings.Lflag |= unix.TOSTOP
		err = unix.IoctlSetTermios(int(terminal.Fd()), unix.TCSETS, settings)
	}
	succeed(t, err)
	return master, terminal
}
