package inspect

import (
	"bufio"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"

	"tandem/bench/inspect/frametext"
	"tandem/wire"
)

// ErrLine means that a line of input does not describe a frame.
var ErrLine = frametext.ErrLine

// Note is an extra member of a frame's JSON object.
type Note = frametext.Note

// Make returns the frame that a JSON object describes; see frametext.Make.
func Make(codec wire.Codec, line []byte, check bool) ([]byte, error) {
	return frametext.Make(codec, line, check)
}

// Show returns a frame body as a JSON object; see frametext.Show.
func Show(codec wire.Codec, body []byte, notes ...Note) []byte {
	return frametext.Show(codec, body, notes...)
}

type encCommand struct {
	Raw       bool `help:"Write binary instead of hexadecimal, for piping into nc."`
	Unchecked bool `help:"Also encode frames that a node would reject."`
}

// Run encodes each JSON line of standard input as a frame. It stops at the first invalid line.
func (c encCommand) Run() error {
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 4*wire.MaxFrame)

	for number := 1; lines.Scan(); number++ {
		if strings.TrimSpace(lines.Text()) == "" {
			continue
		}

		frame, err := Make(wire.NewCodec(), lines.Bytes(), !c.Unchecked)
		if err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
		if !c.Raw {
			frame = append(hex.AppendEncode(nil, frame), '\n')
		}

		if _, err := os.Stdout.Write(frame); err != nil {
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

		if _, err := fmt.Printf("%s\n", Show(wire.NewCodec(), body)); err != nil {
			return err
		}
	}
}

// spaceStripper is a reader that removes white space.
type spaceStripper struct{ r io.Reader }

func (s spaceStripper) Read(b []byte) (int, error) {
	n, err := s.r.Read(b)
	stripped := strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) {
			return -1
		}
		return r
	}, string(b[:n]))
	return copy(b, stripped), err
}
