package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/internal/slow"
	"tandem/shard"
	"tandem/wire"
)

// runWire runs a bench wire subcommand with the given standard input, and returns its standard output.
func runWire(t *testing.T, input string, args ...string) string {
	t.Helper()
	succeed(t, buildAll())
	command := exec.Command(filepath.Join(binaries, "bench"), append([]string{"wire"}, args...)...)
	var stderr bytes.Buffer
	command.Stdin, command.Stderr = strings.NewReader(input), &stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("bench wire %s: %v\n%s", strings.Join(args, " "), err, stderr.String())
	}
	return string(out)
}

// beginWire starts a long-running bench wire subcommand. printed returns its output so far, and end stops it first.
func beginWire(t *testing.T, args ...string) (printed, end func() string) {
	t.Helper()
	succeed(t, buildAll())
	command := exec.Command(filepath.Join(binaries, "bench"), append([]string{"wire"}, args...)...)
	path := filepath.Join(t.TempDir(), "printed")
	out, err := os.Create(path)
	succeed(t, err)
	defer out.Close()
	command.Stdout, command.Stderr = out, out
	if err = command.Start(); err != nil {
		t.Fatal(err)
	}
	printed = func() string {
		text, _ := os.ReadFile(path)
		return string(text)
	}
	ended := false
	end = func() string {
		if !ended {
			ended = true
			_ = command.Process.Signal(syscall.SIGINT)
			_ = command.Wait()
		}
		return printed()
	}
	t.Cleanup(func() { end() })
	return printed, end
}

func TestWireEncodesAndDecodesJSON(t *testing.T) {
	t.Parallel()
	const line = `{"kind":"get","requestid":2,"shard":3,"id":"13AE742","revision":0,"survey":0,"epoch":0}` + "\n"
	frame := runWire(t, line, "enc")
	if frame != "ce0000000f97050203a731334145373432000000\n" {
		t.Errorf("got frame %q, want the encoding of the get", frame)
	}
	for _, form := range []string{frame, strings.ReplaceAll(frame, "0", " 0"), runWire(t, line, "enc", "--raw")} {
		if got := runWire(t, form+form, "dec"); got != line+line {
			t.Errorf("decoding %q twice: got %q, want %q", form, got, line+line)
		}
	}
	for args, want := range map[string]string{"replay /gone": "/gone", "proxy 7400": "host:port=host:port",
		"tap --kind gett": `"gett"`, "tap --sample 0": "--sample", "tap --ports 9-8": "--ports", "nc 127.0.0.1:1": "refused",
		"tap --capture /gone": "/gone"} {
		code, text := runBench(t, append([]string{"wire"}, strings.Fields(args)...)...)
		if code != check.ExitUsage || !strings.Contains(text, want) {
			t.Errorf("%s: got exit code %d, want ExitUsage and %q: %s", args, code, want, text)
		}
	}
}

// awaitPort waits until addr accepts connections.
func awaitPort(t *testing.T, addr string) {
	t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			conn.Close()
			return
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

// A session, the proxy that it goes through, a tap on its traffic and a replay of the capture all agree.
func TestWireTools(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	c := startWithoutFailover(t, 3) // the test counts frames, so db-0 must stay the leader
	way := fmt.Sprintf("127.0.0.1:%d", freePorts(t, 1))
	_, proxy := beginWire(t, "proxy", way+"="+c.plan.Addrs[0], "--format", "json")
	awaitPort(t, way)
	_, port, _ := net.SplitHostPort(c.plan.Addrs[0])
	tap := func() string { return "" }
	if os.Getuid() == 0 {
		printed, end := beginWire(t, "tap", "--ports", port, "--id", "13AE742")
		// The tap prints nothing until it sees a frame, so only a frame shows that it has started.
		get := wire.NewCodec().AppendFrame(c.hello(), &wire.Message{Kind: wire.Get, ID: 2, Record: shard.Record{ID: "13AE742"}})
		awaitText(t, "the tap", func() (string, error) {
			sendRaw(t, c.plan.Addrs[0], get, true)
			return printed(), nil
		}, `"kind":"get"`)
		tap = func() string {
			awaitText(t, "the tap", func() (string, error) { return printed(), nil }, `"result":"updated"`)
			return end()
		}
	}
	script := `# a create, sent to any node
help get
write op=create id=13AE742 name=Ada email=ada@example.org group=7
write op=update id=13AE742 name=Countess
get 13AE742
{"kind":"get","id":"u7"}
gett x
PING
`
	responses := strings.Split(strings.TrimSpace(runWire(t, script, "nc", way)), "\n")
	for i, want := range []string{"shard id", `"result":"created"`, `"result":"updated"`, `"name":"Countess","email":"ada@`,
		`"result":"missing"`, "expected one of error hello", "PONG"} {
		if i >= len(responses) || !strings.Contains(responses[i], want) {
			t.Errorf("response %d: want %s in\n%s", i, want, strings.Join(responses, "\n"))
		}
	}
	seen, kinds := proxy(), map[string]int{}
	for line := range strings.Lines(seen) {
		var frame struct{ Kind, Took, Sender, Malformed string }
		if json.Unmarshal([]byte(line), &frame) == nil {
			kinds[frame.Kind]++
			if frame.Malformed != "" || frame.Kind == "outcome" && (frame.Took == "" || frame.Sender != "db-0") {
				t.Errorf("the proxy printed a malformed frame, or an outcome without its latency or sender: %s", line)
			}
		}
	}
	if kinds["write"] != 2 || kinds["get"] != 2 || kinds["outcome"] != 4 || kinds["hello"] != 1 {
		t.Errorf("got the frame counts %v from the proxy, want 2 writes, 2 gets, 4 outcomes and 1 hello", kinds)
	}
	if text := tap(); os.Getuid() == 0 && (strings.Count(text, `"kind":"outcome","requestid":2,"result":"created"`) != 1 ||
		!strings.Contains(text, "gateway bench-wire → db-0") || strings.Contains(text, "u7")) {
		t.Errorf("got this output from the tap, want only the frames of user 13AE742:\n%s", text)
	}
	capture := seen[:strings.LastIndex(seen, "}\n")+2] // drop the message that bench prints when it is stopped
	nodes := fmt.Sprintf("db-0=%s,db-1=%s,db-2=%s", c.plan.Addrs[0], c.plan.Addrs[1], c.plan.Addrs[2])
	again := runWire(t, capture, "replay", "-", "--nodes", nodes, "--speed", "10")
	if !strings.Contains(again, "db-0: got outcome exists, but the capture has outcome created") ||
		!strings.Contains(again, "4 requests: 3 matched the capture, 1 differed") {
		t.Errorf("got this output from the replay, want 3 matches and 1 difference:\n%s", again)
	}
}
