package e2e

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/bench/workload"
	"tandem/internal/host"
	"tandem/internal/slow"
	"tandem/wire"
)

// hexLine is a frame of a transcript in docs/internals/wire.md: > goes to the node, < comes from it.
var hexLine = regexp.MustCompile(`(?m)^    ([<>]) ([0-9a-f]+)$`)

// changing matches the parts of a response that differ between clusters or runs.
var changing = regexp.MustCompile(
	`"(clock|build|touched|incarnation|store|start|nonce|founders|known|lease|grace|epoch|lsn|times|crc|` +
		`created|updated|reached|resumed)":("[^"]*"|\{[^}]*\}|\[[^\]]*\]|[0-9]+)`)

// stableText decodes a frame, given in hexadecimal, without the parts that change.
func stableText(t *testing.T, frame string) string {
	t.Helper()
	return changing.ReplaceAllString(runWire(t, frame+"\n", "dec"), `"$1":…`)
}

// A node adds timings only to slow responses, so TestTranscripts sees them only on a busy machine. This test checks
// that stableText ignores them.
func TestTranscriptsAllowSlowResponses(t *testing.T) {
	t.Parallel()
	m := wire.Message{Kind: wire.Outcome, ID: 2}
	fast := hex.EncodeToString(wire.NewCodec().AppendFrame(nil, &m))
	m.Times = []uint64{11, 0, 7175, 4230}
	slow := hex.EncodeToString(wire.NewCodec().AppendFrame(nil, &m))
	if got, want := stableText(t, slow), stableText(t, fast); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// withFreshDeadline returns a frame with a deadline that a node on this machine accepts, if it is a write.
func withFreshDeadline(t *testing.T, frame []byte) []byte {
	var m wire.Message
	codec, _ := wire.NewCodec().Agree(wire.Greeting{Least: 7, Most: 7, Role: "client"}) // as on the page
	succeed(t, codec.Decode(&m, frame[5:]))
	if m.Kind != wire.Write {
		return frame
	}

	m.Deadline = host.Clock() + int64(8*time.Second)
	return codec.AppendFrame(nil, &m)
}

// TestTranscripts sends a node the bytes that docs/internals/wire.md shows, and checks its responses against that page.
func TestTranscripts(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", "internals", "wire.md"))
	if err != nil {
		t.Fatal(err)
	}
	c := startWithoutFailover(t, 3) // the page shows the responses of db-0 as the first leader
	conn, err := net.Dial("tcp", c.plan.Addrs[0])
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	seen, in := map[string]int{}, bufio.NewReader(conn)
	for _, m := range hexLine.FindAllStringSubmatch(string(page), -1) {
		frame, err := hex.DecodeString(m[2])
		if err != nil {
			t.Fatal(err)
		}
		if seen[m[1]]++; m[1] == ">" {
			if _, err = conn.Write(withFreshDeadline(t, frame)); err != nil {
				t.Fatal(err)
			}
			continue
		}
		body := []byte(nil)
		for pushed := true; pushed; { // skip unsolicited frames, which have request id 0
			if body, err = wire.ReadFrame(in, nil); err != nil {
				t.Fatal(err)
			}
			pushed = len(body) > 2 && body[2] == 0
		}
		got := fmt.Sprintf("ce%08x%x", len(body), body)
		t.Logf("response %d is %s", seen["<"], got)
		output := stableText(t, got)
		if want := stableText(t, m[2]); output != want || strings.Contains(output, "malformed") {
			t.Errorf("got\n%swant\n%s", output, want)
		}
	}
	if seen[">"] < 4 || seen["<"] != seen[">"] {
		t.Errorf("got the frame counts %v in docs/internals/wire.md, want at least 4 requests, each with a response", seen)
	}
}

// TestNetcatPipeline runs the pipeline of docs/internals/wire.md, changing only its port.
func TestNetcatPipeline(t *testing.T) {
	if _, err := exec.LookPath("nc.openbsd"); err != nil {
		t.Skip("netcat-openbsd is not installed; run make test-deps")
	}
	t.Parallel()
	_, section, _ := strings.Cut(readManual(t, "docs/internals/wire.md"), "## Send frames")
	blocks := fence.FindAllStringSubmatch(section, 2)
	if len(blocks) < 2 {
		t.Fatal("the page shows no pipeline with its output")
	}
	script, shown := blocks[0][3], blocks[1][3]

	succeed(t, buildAll())
	c := startWithoutFailover(t, 3) // the page sends its write to db-0, the shard's first leader
	here := strings.NewReplacer("127.0.0.1 7400", strings.Replace(c.plan.Addrs[0], ":", " ", 1), "bin/", binaries+"/")
	output, err := exec.CommandContext(t.Context(), "sh", "-ec", here.Replace(script)).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	if !shownLines(shown).Match(output) {
		t.Errorf("the page shows\n%s\nbut the pipeline prints\n%s", shown, output)
	}
}

// TestDissectorReadsARealRun captures a cluster's traffic from startup, and has tshark decode it with the dissector.
// tshark must find as many frames of each kind as the tap does in the same capture, and no malformed ones.
func TestDissectorReadsARealRun(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("capturing packets requires root")
	}
	for _, name := range []string{"tshark", "dumpcap"} {
		if _, err := exec.LookPath(name); err != nil {
			t.Skip(name + " is not installed; run make test-deps")
		}
	}
	plan, dir := planTest(t, 3), t.TempDir()
	capture, script := filepath.Join(dir, "run.pcapng"), filepath.Join(dir, "tandem.lua")
	if err := os.WriteFile(script, []byte(runWire(t, "", "lua")), 0o644); err != nil {
		t.Fatal(err)
	}
	ports, filter, as := []string{}, []string{}, []string{}
	for _, addr := range plan.Addrs {
		_, port, _ := net.SplitHostPort(addr)
		ports, filter = append(ports, port), append(filter, "tcp port "+port)
		as = append(as, "-d", "tcp.port=="+port+",tandem")
	}
	dump := exec.Command("dumpcap", "-q", "-i", "lo", "-B", "64", "-f", strings.Join(filter, " or "), "-w", capture)
	if err := dump.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dump.Process.Kill() })
	for end := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		if _, err := os.Stat(capture); err == nil {
			break
		}
		if time.Now().After(end) {
			t.Fatal("dumpcap did not create its capture file")
		}
	}
	c := startPlan(t, plan)
	c.eventually(201, "POST", "/api/user/", userJSON(workload.User{ID: "first", Name: "n", Email: "e", Group: 1}))
	c.eventually(200, "GET", "/api/user?limit=10", "")
	c.eventually(200, "GET", "/api/user/count", "")
	for i := range 20 {
		u := userJSON(workload.User{ID: fmt.Sprint("w", i), Name: "Ada", Email: "ada@example.org", Group: -7})
		c.eventually(201, "POST", "/api/user/", u)
		c.eventually(200, "GET", fmt.Sprint("/api/user/w", i), "")
	}
	// Wait until the capture file contains the last user. dumpcap lags on a busy machine, and loses what it has not
	// written when it is stopped.
	for end := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		if so, _ := os.ReadFile(capture); bytes.Contains(so, []byte("w19")) {
			break
		}
		if time.Now().After(end) {
			t.Fatal("dumpcap did not write the last request to its capture file")
		}
	}
	_ = dump.Process.Signal(syscall.SIGINT)
	if err := dump.Wait(); err != nil {
		t.Fatal(err)
	}
	tapped := map[string]int{}
	for line := range strings.Lines(runWire(t, "", "tap", "--capture", capture, "--chatter", "--format", "json",
		"--ports", ports[0]+"-"+ports[len(ports)-1])) {
		var frame struct{ Kind, Malformed string }
		if json.Unmarshal([]byte(line), &frame) == nil && frame.Kind != "" {
			tapped[frame.Kind]++
		}
	}
	read := func(args ...string) string {
		var stderr bytes.Buffer
		shark := exec.Command("tshark", append(append([]string{"-r", capture, "-X", "lua_script:" + script}, as...), args...)...)
		shark.Stderr = &stderr
		out, err := shark.Output()
		if err != nil || strings.Contains(stderr.String(), "Lua") {
			t.Fatalf("tshark: %v\n%s", err, stderr.String())
		}
		return string(out)
	}
	dissected, table := map[string]int{}, wire.NewCodec().Layouts()
	for _, kind := range strings.FieldsFunc(read("-T", "fields", "-e", "tandem.kind"), func(r rune) bool { return r < '0' }) {
		n := 0
		if _, err := fmt.Sscan(kind, &n); err != nil || n >= len(table) {
			t.Fatalf("tshark printed the invalid frame kind %q", kind)
		}
		dissected[table[n].Name]++
	}
	for _, kind := range []string{"hello", "welcome", "write", "append", "stored", "outcome", "get", "page", "counts", "raft"} {
		if dissected[kind] == 0 {
			t.Errorf("tshark found no %s frame", kind)
		}
	}
	if fmt.Sprint(dissected) != fmt.Sprint(tapped) {
		t.Errorf("frames by kind: tshark found %v, but the tap found %v", dissected, tapped)
	}
	if odd := read("-Y", "_ws.malformed || _ws.lua.error || tandem.expert.malformed"); odd != "" {
		t.Errorf("tshark reports malformed frames or Lua errors:\n%.3000s", odd)
	}
	late := read("-Y", "tandem.kind == 7 && tandem.time", "-T", "fields", "-e", "tandem.time")
	if strings.Count(late, "\n") < 10 {
		t.Errorf("got the response times %q, want one for at least 10 outcomes", late)
	}
}
