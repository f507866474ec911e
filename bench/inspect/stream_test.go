package inspect

import (
	"bytes"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/layers"
	"golang.org/x/net/bpf"

	"tandem/shard"
	"tandem/wire"
)

// stream returns n concatenated frames and their bodies.
func stream(n int) (all []byte, bodies [][]byte) {
	for i := range n {
		frame := wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Get, ID: uint64(i), Record: shard.Record{
			ID: strings.Repeat("x", i*i%300)}})
		all, bodies = append(all, frame...), append(bodies, frame[wire.HeadSize:])
	}
	return all, bodies
}

// TestReassembly checks that frames survive any segmentation, including retransmitted bytes.
func TestReassembly(t *testing.T) {
	all, want := stream(100)
	for seed := range uint64(200) {
		chance, f, got := rand.New(rand.NewPCG(seed, 1)), flow{}, [][]byte{}
		start := uint32(1<<32 - 500) // the sequence number wraps around
		for at := 0; at < len(all); {
			from := at
			if at > 0 {
				from -= chance.IntN(min(at, 50))
			}
			end := min(len(all), at+1+chance.IntN(400))
			if at == 0 {
				end = max(end, minFrameSize)
			}
			var more [][]byte
			f, more = reassemble(f, segment{Seq: start + uint32(from), Data: all[from:end]})
			got, at = append(got, more...), end
		}
		if len(got) != len(want) || !bytes.Equal(bytes.Join(got, nil), bytes.Join(want, nil)) || f.missed != 0 {
			t.Fatalf("seed %d: got %d frames, want %d; got %d missed bytes, want 0", seed, len(got), len(want), f.missed)
		}
	}
}

// TestReassemblyAfterGap checks that reassembly resumes at the next frame and counts the missed bytes.
func TestReassemblyAfterGap(t *testing.T) {
	all, want := stream(3)
	second := wire.HeadSize + len(want[0])
	f, got := reassemble(flow{}, segment{Seq: 0, Data: all[:second+3]})
	if len(got) != 1 || !bytes.Equal(got[0], want[0]) {
		t.Errorf("got frames %x, want only %x", got, want[0])
	}
	if f, got = reassemble(f, segment{Seq: uint32(second + 8), Data: []byte("rest")}); len(got) != 0 || f.missed != 3+5+4 {
		t.Errorf("got %d frames and %d missed bytes, want 0 and 12", len(got), f.missed)
	}
	third := second + wire.HeadSize + len(want[1])
	if f, got = reassemble(f, segment{Seq: uint32(third), Data: all[third:]}); len(got) != 1 || !bytes.Equal(got[0], want[2]) {
		t.Errorf("after a gap: got frames %x with %d missed bytes, want only the third frame", got, f.missed)
	}
	if _, got = reassemble(flow{}, segment{Data: []byte("STATUS\nand so on\n")}); len(got) != 0 {
		t.Errorf("text commands: got %d frames, want 0", len(got))
	}
}

// observeAll annotates and formats frames between a gateway, a leader and a backup, one millisecond apart.
func observeAll(t *testing.T, f Filter) (lines []string, sum summary) {
	t.Helper()
	const gateway, leader, backup, link = "10.0.0.1:5000", "10.0.0.2:7400", "10.0.0.3:7400", "10.0.0.2:6000"
	codec, known := wire.NewCodec(), newTracker()
	sum.latencies = map[hop]*hdrhistogram.Histogram{}
	for i, f1 := range []struct {
		from, to string
		m        wire.Message
	}{
		{gateway, leader, wire.Message{Kind: wire.Hello, ID: 1, Greeting: wire.Greeting{Least: wire.Least, Most: wire.Least, Name: "g", Role: "gateway"}}},
		{leader, gateway, wire.Message{Kind: wire.Welcome, ID: 1, Greeting: wire.Greeting{Least: wire.Least, Most: wire.Least, Name: "db-0", Role: "node"}}},
		{gateway, leader, wire.Message{Kind: wire.Write, ID: 2, Shard: 3, Op: shard.Create, Record: shard.Record{ID: "ada"}}},
		{gateway, leader, wire.Message{Kind: wire.Get, ID: 3, Shard: 4, Record: shard.Record{ID: "bob"}}},
		{link, backup, wire.Message{Kind: wire.Append, Shard: 3, Epoch: 1, LSN: 7, Entries: []shard.Entry{{ID: "ada"}}}},
		{leader, gateway, wire.Message{Kind: wire.Outcome, ID: 3, Result: shard.Missing}},
		{backup, link, wire.Message{Kind: wire.Stored, Shard: 3, Epoch: 1, LSN: 7}},
		{leader, gateway, wire.Message{Kind: wire.Outcome, ID: 2, Result: shard.Created, Record: shard.Record{ID: "ada"}}},
		{gateway, leader, wire.Message{Kind: wire.Ping, ID: 4}},
	} {
		s := observation{At: time.UnixMilli(int64(i)).UTC(), From: f1.from, To: f1.to, Message: f1.m,
			Body: codec.AppendFrame(nil, &f1.m)[wire.HeadSize:], Kind: codec.Layouts()[f1.m.Kind].Name}
		known, s = annotate(known, &f, s)
		if sum = addToSummary(sum, s); s.Selected {
			lines = append(lines, formatFrame(s, "text"))
		}
	}
	return lines, sum
}

func TestResponsesShowHopLatency(t *testing.T) {
	lines, s := observeAll(t, Filter{Shard: -1, Sample: 1})
	all := strings.Join(lines, "")
	for _, want := range []string{
		"00:00:00.005000  db-0 → gateway g  2.000 ms  {\"kind\":\"outcome\",\"requestid\":3",
		"00:00:00.006000  10.0.0.3:7400 → 10.0.0.2:6000  2.000 ms  {\"kind\":\"stored\"",
		"00:00:00.007000  db-0 → gateway g  5.000 ms  {\"kind\":\"outcome\",\"requestid\":2,\"result\":\"created\"",
	} {
		if !strings.Contains(all, want) {
			t.Errorf("got\n%s\nwant it to contain %s", all, want)
		}
	}
	var out bytes.Buffer
	if err := printSummary(s, &out, "text"); err != nil || len(lines) != 8 ||
		!strings.Contains(out.String(), "stored    10.0.0.3:7400  10.0.0.2   1      2.000") {
		t.Errorf("got %d lines, error %v and this summary; want 8 lines and a row for stored:\n%s",
			len(lines), err, out.String())
	}
}

// The field "more" of a hits frame does not announce another frame, as it does in a page.
func TestHitsCompleteASearch(t *testing.T) {
	f := &Filter{Shard: -1, Sample: 1}
	known, _ := annotate(newTracker(), f, observation{At: time.UnixMilli(1), From: "g", To: "n",
		Message: wire.Message{Kind: wire.Search, ID: 2}})
	known, hits := annotate(known, f, observation{At: time.UnixMilli(3), From: "n", To: "g",
		Message: wire.Message{Kind: wire.Hits, ID: 2, More: true}})

	if hits.Latency != 2*time.Millisecond || len(known.pending) != 0 {
		t.Errorf("got the latency %v and %d pending requests, want 2 ms and none", hits.Latency, len(known.pending))
	}
}

func TestFilters(t *testing.T) {
	for name, c := range map[string]struct {
		filter Filter
		kinds  string
	}{
		"kind":                    {Filter{Kind: []string{"get"}, Shard: -1, Sample: 1}, "get outcome"},
		"kind of response":        {Filter{Kind: []string{"stored"}, Shard: -1, Sample: 1}, "stored"},
		"shard":                   {Filter{Shard: 3, Sample: 1}, "write append stored outcome"},
		"id":                      {Filter{ID: "ada", Shard: -1, Sample: 1}, "write append stored outcome"},
		"sample":                  {Filter{Kind: []string{"get", "write"}, Shard: -1, Sample: 2}, "write outcome"},
		"with background traffic": {Filter{Shard: -1, Sample: 1, Chatter: true}, "hello welcome write get append outcome stored outcome ping"},
	} {
		lines, _ := observeAll(t, c.filter)
		kinds := []string{}
		for _, line := range lines {
			_, rest, _ := strings.Cut(line, `{"kind":"`)
			kind, _, _ := strings.Cut(rest, `"`)
			kinds = append(kinds, kind)
		}
		if got := strings.Join(kinds, " "); got != c.kinds {
			t.Errorf("%s: got frames %s, want %s", name, got, c.kinds)
		}
	}
}

func TestShardFilterCoversReplicationFrames(t *testing.T) {
	for _, kind := range []wire.Kind{wire.Ask, wire.SnapEnd, wire.StoredPiece, wire.Ages, wire.SnapSum, wire.Scrub,
		wire.Witness, wire.Fetch, wire.Suffix} {
		if !hasShard(kind) {
			t.Errorf("--shard hides frames of kind %d", kind)
		}
	}
}

// packet returns a TCP or UDP packet on Ethernet.
func packet(t *testing.T, host string, udp bool, from, to uint16) []byte {
	t.Helper()
	ip, link := net.ParseIP(host), &layers.Ethernet{SrcMAC: make([]byte, 6), DstMAC: make([]byte, 6)}
	var network interface {
		gopacket.NetworkLayer
		gopacket.SerializableLayer
	}
	protocol := layers.IPProtocolTCP
	if udp {
		protocol = layers.IPProtocolUDP
	}
	if link.EthernetType = layers.EthernetTypeIPv6; ip.To4() != nil {
		link.EthernetType = layers.EthernetTypeIPv4
		network = &layers.IPv4{Version: 4, TTL: 64, Protocol: protocol, SrcIP: ip, DstIP: ip}
	} else {
		network = &layers.IPv6{Version: 6, HopLimit: 64, NextHeader: protocol, SrcIP: ip, DstIP: ip}
	}
	var transport gopacket.SerializableLayer = &layers.TCP{SrcPort: layers.TCPPort(from), DstPort: layers.TCPPort(to)}
	if udp {
		transport = &layers.UDP{SrcPort: layers.UDPPort(from), DstPort: layers.UDPPort(to)}
	}
	out := gopacket.NewSerializeBuffer()
	if err := gopacket.SerializeLayers(out, gopacket.SerializeOptions{FixLengths: true}, link, network, transport,
		gopacket.Payload("payload")); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestPortFilter(t *testing.T) {
	filter, err := bpf.NewVM(portFilter(7400, 7402))
	if err != nil {
		t.Fatal(err)
	}
	for _, host := range []string{"127.0.0.1", "::1"} {
		for _, c := range []struct {
			udp      bool
			from, to uint16
			want     bool
		}{{false, 7400, 50000, true}, {false, 50000, 7402, true}, {false, 50000, 7401, true}, {false, 7403, 7399, false},
			{false, 8080, 50000, false}, {true, 7400, 7401, false}} {
			n, err := filter.Run(packet(t, host, c.udp, c.from, c.to))
			if err != nil || n > 0 != c.want {
				t.Errorf("%s %+v: got %d bytes, %v; want accepted = %v", host, c, n, err, c.want)
			}
		}
	}
}
