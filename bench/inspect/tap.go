package inspect

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/layers"
	"github.com/gopacket/gopacket/pcapgo"
	"golang.org/x/net/bpf"
)

// maxPacketSize is the maximum number of bytes captured of each packet. Loopback delivers packets with up to 64 KiB of
// payload.
const maxPacketSize = 1 << 17

// pcapngMagic starts every pcapng file.
const pcapngMagic = "\x0a\x0d\x0d\x0a"

type tapCommand struct {
	Filter
	Output
	Interface string `help:"Network interface to capture on. Requires root or CAP_NET_RAW." default:"lo"`
	Ports     string `help:"The nodes' ports: a single port or FIRST-LAST." default:"7400-7402"`
	Capture   string `help:"Read this pcap or pcapng file instead of an interface; - for standard input."`
}

// Help describes the output.
func (tapCommand) Help() string {
	return `The tap names only the peers whose handshake it saw. After reordered packets, it skips to the next packet
that begins with a frame, and reports the missed bytes. Ctrl-C prints a summary by hop.`
}

// Run prints frames until the capture ends or it is interrupted.
func (c tapCommand) Run(interrupted Early) error {
	first, last, portsErr := parsePorts(c.Ports)
	err := errors.Join(portsErr, validateFilter(c.Filter))
	if err != nil {
		return err
	}

	var source packetSource
	if c.Capture == "" {
		source, err = openInterface(c.Interface, first, last)
	} else {
		source, err = openCapture(c.Capture)
	}
	if err != nil {
		return err
	}

	segments := make(chan segment, 4096)
	readErr := make(chan error, 1)
	go readPackets(source, first, last, segments, readErr)
	if err := watch(segments, interrupted, c.Filter, c.Format, os.Stdout); err != nil {
		return err
	}

	select {
	case err := <-readErr:
		return fmt.Errorf("read packets: %w", err)
	default:
		return nil
	}
}

// parsePorts parses a single port or a range FIRST-LAST.
func parsePorts(text string) (first, last uint16, err error) {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}

	low, lowErr := strconv.ParseUint(from, 10, 16)
	high, highErr := strconv.ParseUint(to, 10, 16)
	if lowErr != nil || highErr != nil || low == 0 || high < low {
		return 0, 0, fmt.Errorf("%w: --ports: expected FIRST-LAST or one port, found %q", ErrSettings, text)
	}
	return uint16(low), uint16(high), nil
}

// packetSource is a network interface or a capture file.
type packetSource struct {
	read      func() ([]byte, gopacket.CaptureInfo, error)
	linkLayer gopacket.Decoder
}

// openInterface starts a passive capture of the TCP ports first to last on a network interface.
func openInterface(name string, first, last uint16) (packetSource, error) {
	handle, err := pcapgo.NewEthernetHandle(name)
	if err != nil {
		return packetSource{}, fmt.Errorf("%w: --interface %s: %w (requires root or CAP_NET_RAW)", ErrSettings, name, err)
	}

	filter, err := bpf.Assemble(portFilter(uint32(first), uint32(last)))
	if err != nil {
		return packetSource{}, err
	}
	if err := errors.Join(handle.SetCaptureLength(maxPacketSize), handle.SetBPF(filter)); err != nil {
		return packetSource{}, err
	}
	return packetSource{handle.ReadPacketData, layers.LayerTypeEthernet}, nil
}

// portFilter returns a BPF program that accepts TCP over IPv4 or IPv6 on Ethernet if the source or destination port is
// in the range [first, last].
func portFilter(first, last uint32) []bpf.Instruction {
	const (
		ipv6           = 0x86dd
		ipv4           = 0x0800
		tcp            = 6
		fragmentOffset = 0x1fff
	)

	return []bpf.Instruction{
		0:  bpf.LoadAbsolute{Off: 12, Size: 2},
		1:  bpf.JumpIf{Cond: bpf.JumpEqual, Val: ipv6, SkipFalse: 4},
		2:  bpf.LoadAbsolute{Off: 20, Size: 1},
		3:  bpf.JumpIf{Cond: bpf.JumpEqual, Val: tcp, SkipFalse: 14},
		4:  bpf.LoadConstant{Dst: bpf.RegX, Val: 40}, // IPv6 header length
		5:  bpf.Jump{Skip: 6},
		6:  bpf.JumpIf{Cond: bpf.JumpEqual, Val: ipv4, SkipFalse: 11},
		7:  bpf.LoadAbsolute{Off: 23, Size: 1},
		8:  bpf.JumpIf{Cond: bpf.JumpEqual, Val: tcp, SkipFalse: 9},
		9:  bpf.LoadAbsolute{Off: 20, Size: 2},
		10: bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: fragmentOffset, SkipTrue: 7},
		11: bpf.LoadMemShift{Off: 14},
		12: bpf.LoadIndirect{Off: 14, Size: 2}, // source port
		13: bpf.JumpIf{Cond: bpf.JumpLessThan, Val: first, SkipTrue: 1},
		14: bpf.JumpIf{Cond: bpf.JumpLessOrEqual, Val: last, SkipTrue: 4},
		15: bpf.LoadIndirect{Off: 16, Size: 2}, // destination port
		16: bpf.JumpIf{Cond: bpf.JumpLessThan, Val: first, SkipTrue: 1},
		17: bpf.JumpIf{Cond: bpf.JumpLessOrEqual, Val: last, SkipTrue: 1},
		18: bpf.RetConstant{Val: 0},
		19: bpf.RetConstant{Val: maxPacketSize},
	}
}

// openCapture opens a pcap or pcapng file, as written by tcpdump, dumpcap or Wireshark. The path "-" is standard input.
func openCapture(path string) (packetSource, error) {
	file := os.Stdin
	if path != "-" {
		var err error
		file, err = os.Open(path) // stays open until the process exits
		if err != nil {
			return packetSource{}, fmt.Errorf("%w: --capture: %w", ErrSettings, err)
		}
	}
	in := bufio.NewReaderSize(file, 1<<16)

	if magic, _ := in.Peek(len(pcapngMagic)); string(magic) == pcapngMagic {
		reader, err := pcapgo.NewNgReader(in, pcapgo.DefaultNgReaderOptions)
		if err != nil {
			return packetSource{}, fmt.Errorf("%w: --capture %s: %w", ErrSettings, path, err)
		}
		return packetSource{reader.ReadPacketData, reader.LinkType()}, nil
	}

	reader, err := pcapgo.NewReader(in)
	if err != nil {
		return packetSource{}, fmt.Errorf("%w: --capture %s: expected pcap or pcapng: %w", ErrSettings, path, err)
	}
	return packetSource{reader.ReadPacketData, reader.LinkType()}, nil
}

// readPackets sends to segments the payload of each TCP packet whose source or destination port is in [first, last]. It
// closes segments when the source ends. It reports any error other than io.EOF on readErr.
func readPackets(source packetSource, first, last uint16, segments chan<- segment, readErr chan<- error) {
	defer close(segments)

	for {
		data, info, err := source.read()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			readErr <- err
			return
		}

		packet := gopacket.NewPacket(data, source.linkLayer, gopacket.DecodeOptions{Lazy: true, NoCopy: true})
		tcp, _ := packet.TransportLayer().(*layers.TCP)
		network := packet.NetworkLayer()
		if tcp == nil || network == nil || len(tcp.Payload) == 0 {
			continue
		}

		srcPort := uint16(tcp.SrcPort)
		dstPort := uint16(tcp.DstPort)
		if (srcPort < first || srcPort > last) && (dstPort < first || dstPort > last) {
			continue
		}

		hosts := network.NetworkFlow()
		segments <- segment{
			At:   info.Timestamp,
			From: net.JoinHostPort(hosts.Src().String(), strconv.Itoa(int(srcPort))),
			To:   net.JoinHostPort(hosts.Dst().String(), strconv.Itoa(int(dstPort))),
			Seq:  tcp.Seq,
			Data: tcp.Payload,
		}
	}
}
