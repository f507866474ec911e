package inspect

import (
	"bufio"
	"bytes"
	"cmp"
	_ "embed"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"tandem/bench/inspect/frametext"
	"tandem/wire"
)

type encCommand struct {
	Raw       bool   `help:"Write binary instead of hexadecimal, for piping into nc."`
	Unchecked bool   `help:"Also encode frames that a node would reject."`
	Protocol  uint64 `help:"Protocol version of the frames before the first greeting (default: the latest)." placeholder:"N"`
}

// Help describes the input.
func (encCommand) Help() string {
	return `Omitted fields are zero, byte strings are hexadecimal, and checksums are computed. Attributes are a string
of JSON without white space or optional escapes. Frames after a hello or a welcome have the highest protocol
version in that greeting.`
}

// Run encodes each JSON line of standard input as a frame.
func (c encCommand) Run() error { return encodeLines(c, os.Stdin, os.Stdout) }

// encodeLines stops at the first invalid line. As on a connection, a greeting determines the protocol version of the
// frames after it.
func encodeLines(c encCommand, in io.Reader, out io.Writer) error {
	codec := wire.NewCodec().As(cmp.Or(c.Protocol, wire.Most))
	if !slices.Contains(wire.Versions(), codec.Version()) {
		return fmt.Errorf("%w: --protocol: expected one of %v, found %d", ErrSettings, wire.Versions(), c.Protocol)
	}

	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 4*wire.MaxFrame)

	for number := 1; lines.Scan(); number++ {
		if strings.TrimSpace(lines.Text()) == "" {
			continue
		}

		frame, err := frametext.Make(codec, lines.Bytes(), !c.Unchecked)
		if err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}

		var m wire.Message
		err = codec.Decode(&m, frame[wire.HeadSize:])
		if agreed, ok := codec.Agree(m.Greeting); ok && err == nil {
			codec = agreed
		}

		if !c.Raw {
			frame = append(hex.AppendEncode(nil, frame), '\n')
		}
		if _, err := out.Write(frame); err != nil {
			return err
		}
	}
	return lines.Err()
}

type decCommand struct{}

// Run decodes the frames on standard input. It stops at an invalid frame header, because the start of the next frame is
// then unknown.
func (c decCommand) Run() error {
	in := bufio.NewReader(os.Stdin)
	if first, err := in.Peek(1); err == nil && first[0] != wire.Uint32Byte {
		in = bufio.NewReader(hex.NewDecoder(spaceStripper{in}))
	}

	for {
		body, err := wire.ReadFrame(in, nil)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read standard input: %w", err)
		}

		if _, err := fmt.Printf("%s\n", frametext.Show(wire.NewCodec(), body)); err != nil {
			return err
		}
	}
}

// spaceStripper is a reader that removes white space.
type spaceStripper struct{ r io.Reader }

func (s spaceStripper) Read(b []byte) (int, error) {
	n, err := s.r.Read(b)
	stripped := bytes.Join(bytes.Fields(b[:n]), nil)
	return copy(b, stripped), err
}

// dissectorTemplate is the Lua source of the Wireshark dissector, with placeholders for the frame layouts.
//
//go:embed dissector.lua
var dissectorTemplate string

// jsonKey matches the key of a member of a JSON object.
var jsonKey = regexp.MustCompile(`"(\w+)":`)

type luaCommand struct{}

// Help gives an example.
func (luaCommand) Help() string {
	return `To install it, and show the responses that took over 100 ms:

  mkdir -p ~/.local/lib/wireshark/plugins
  bench wire lua > ~/.local/lib/wireshark/plugins/tandem.lua
  tshark -i lo -f 'tcp portrange 7400-7402' -Y 'tandem.time > 100'

Other fields include tandem.kind, tandem.shard, tandem.record.id, tandem.expert.error and
tandem.expert.retry. For other ports, add "-d tcp.port==PORT,tandem". The dissector is tested with tshark
4.0.`
}

// Run prints the dissector.
func (c luaCommand) Run() error {
	_, err := fmt.Print(Dissector(wire.NewCodec()))
	return err
}

// Dissector returns a Lua dissector for Wireshark and tshark, for the codec's protocol version and earlier ones.
func Dissector(codec wire.Codec) string {
	table := codec.Layouts()
	requests := map[string]bool{}
	responses := map[string]bool{}
	for kind, row := range table {
		key, isRequest, isResponse := exchangeOf(&wire.Message{Kind: wire.Kind(kind)}, "", "")
		if key.kind == byRequestID {
			requests[row.Name] = isRequest
			responses[row.Name] = isResponse
		}
	}

	return strings.NewReplacer(
		"--TABLE--", luaLiteral(table),
		"--REQUESTS--", luaLiteral(requests),
		"--RESPONSES--", luaLiteral(responses),
	).Replace(dissectorTemplate)
}

// luaLiteral converts a value to a Lua table by rewriting its JSON. That is safe because the value contains only
// identifiers, numbers and booleans.
func luaLiteral(value any) string {
	data, _ := json.Marshal(value)
	text := jsonKey.ReplaceAllString(string(data), "$1=")
	return strings.NewReplacer("[", "{", "]", "}", "null", "nil").Replace(text)
}
