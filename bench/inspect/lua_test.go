package inspect

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/layers"
	"github.com/gopacket/gopacket/pcapgo"

	"tandem/wire"
)

// needTshark skips a test where tshark is not installed; the project's checks install it.
func needTshark(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("tshark"); err != nil {
		t.Skip("tshark is not installed: apt-get install tshark")
	}
}

// tshark runs tshark with the dissector and returns its output.
func tshark(t *testing.T, args ...string) string {
	t.Helper()
	script := filepath.Join(t.TempDir(), "tandem.lua")
	if err := os.WriteFile(script, []byte(Dissector(wire.NewCodec())), 0o644); err != nil {
		t.Fatal(err)
	}
	command := exec.Command("tshark", append(args, "-X", "lua_script:"+script)...) // -G must be first
	var complaints bytes.Buffer
	command.Stderr = &complaints
	out, err := command.Output()
	if err != nil || strings.Contains(complaints.String(), "Lua") {
		t.Fatalf("tshark: %v\n%s", err, complaints.String())
	}
	return string(out)
}

// TestDissectorKnowsEveryField compares the dissector's filter names with the frame table.
func TestDissectorKnowsEveryField(t *testing.T) {
	needTshark(t)
	known := tshark(t, "-G", "fields")
	for _, row := range wire.NewCodec().Layouts() {
		for _, field := range row.Fields {
			for _, element := range append([]wire.Shape{{}}, field.Elements...) {
				name := strings.TrimSuffix("tandem."+field.Name+"."+element.Name, ".")
				if !strings.Contains(known, "\t"+name+"\t") {
					t.Errorf("%s: tshark does not know %s", row.Name, name)
				}
			}
		}
	}
}

// goldenCapture writes a capture with one frame of each kind of a protocol version and a retried write. It returns the
// file's path and the kinds.
func goldenCapture(t *testing.T, version uint64) (string, []string) {
	t.Helper()
	path, seq := filepath.Join(t.TempDir(), "frames.pcap"), uint32(1)
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	out := pcapgo.NewWriter(file)
	if err = out.WriteFileHeader(maxPacketSize, layers.LinkTypeEthernet); err != nil {
		t.Fatal(err)
	}
	frames, want := goldenFrames(t, version), []string{}
	for _, row := range wire.NewCodec().As(version).Layouts() {
		want = append(want, row.Name)
	}
	want = append(want, "write")
	for i, kind := range want {
		data := packet(t, "127.0.0.1", false, 50000, 7400)
		parsed := gopacket.NewPacket(data, layers.LayerTypeEthernet, gopacket.Default)
		tcp, ip := parsed.TransportLayer().(*layers.TCP), parsed.NetworkLayer().(*layers.IPv4)
		tcp.Seq, tcp.ACK = seq, true
		seq += uint32(len(frames[kind]))
		whole := gopacket.NewSerializeBuffer()
		if err = gopacket.SerializeLayers(whole, gopacket.SerializeOptions{FixLengths: true},
			parsed.LinkLayer().(*layers.Ethernet), ip, tcp, gopacket.Payload(frames[kind])); err != nil {
			t.Fatal(err)
		}
		info := gopacket.CaptureInfo{Timestamp: time.UnixMilli(int64(i)), CaptureLength: len(whole.Bytes()),
			Length: len(whole.Bytes())}
		if err = out.WritePacket(info, whole.Bytes()); err != nil {
			t.Fatal(err)
		}
	}
	return path, want
}

func TestDissectorReadsEarlierVersions(t *testing.T) {
	needTshark(t)
	for _, version := range wire.Versions()[1:] {
		path, _ := goldenCapture(t, version)
		text := tshark(t, "-r", path, "-V")
		if !strings.Contains(text, "name: Ada") || strings.Contains(text, "Lua Error") || strings.Contains(text, "Malformed") {
			t.Errorf("version %d: tshark shows no user, or reports an error:\n%s", version, text)
		}
	}
}

func TestDissectorReadsEveryKind(t *testing.T) {
	needTshark(t)
	path, want := goldenCapture(t, wire.Most)
	kinds := strings.Fields(tshark(t, "-r", path, "-T", "fields", "-e", "tandem.kind"))
	if len(kinds) != len(want) {
		t.Errorf("got %d dissected frames, want %d: %v", len(kinds), len(want), kinds)
	}
	text := tshark(t, "-r", path, "-V")
	for _, part := range []string{"kind: write (6)", "op: update (2)", "name: Ada", "code: notleader (11)", "group: -7",
		"email: ada@example.org", "insync: False", "error frame", "retried write", "retry of the write in",
		"kind: cluster (29)", "revision: 300", "address: db-2:7400", "status: leaving (3)", "second: 3", "node: 3",
		`attributes: {"role":"admin"}`, "created: 1780000000001"} {
		if !strings.Contains(text, part) {
			t.Errorf("tshark's output does not contain %q", part)
		}
	}
	joining := tshark(t, "-r", path, "-Y", `tandem.greeting.slots.status == "joining"`, "-T", "fields", "-e", "tandem.kind")
	if joining != "1\n2\n" {
		t.Errorf("got the kinds %q with a joining node in their greeting, want hello and welcome", joining)
	}
	if strings.Contains(text, "Lua Error") || strings.Contains(text, "Malformed") {
		t.Errorf("tshark reports an error:\n%s", text)
	}
}
