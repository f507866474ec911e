package inspect

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"tandem/bench/inspect/frametext"
	"tandem/cli/dev"
	"tandem/internal/shell"
	"tandem/wire"
)

const ncHelp = `get 13AE742                              a frame kind, then its fields as name=value
write op=create id=1 name=Ada group=7    the shard, request ids and deadline are filled in
{"kind":"get","shard":3,"id":"13AE742"}  a frame as JSON
STATUS                                   upper case: a text command, sent on a separate connection
exit                                     quit; end of input also quits
help get                                 list the fields of one kind; all kinds follow:
`

type ncCommand struct {
	Node   string `arg:"" help:"Address of the node, host:port."`
	Pushed bool   `help:"Also print unsolicited frames, such as views."`
}

// Run sends a request for each input line and prints the response before it reads the next line. It returns at the end
// of input, or when the node closes the connection.
func (c ncCommand) Run(interrupted Early) error {
	s, err := openSession(c.Node)
	if err != nil {
		return err
	}
	defer s.Raw.Close()

	console, err := openConsole(s.Node + "> ")
	if err != nil {
		return err
	}
	defer console.restore()

	frames := make(chan received, 64)
	go receiveFrames(s, frames)

	lastID := uint64(1) // the handshake used request id 1
	var sentAt time.Time
	waiting := false
	timeout := time.NewTimer(responseTimeout)
	console.next <- true

	for {
		select {
		case <-interrupted:
			return nil

		case line, ok := <-console.lines:
			if !ok || line == "exit" || line == "quit" {
				return nil
			}

			frame, output := interpret(s, line, lastID+1)
			if _, err := io.WriteString(console.out, output); err != nil {
				return err
			}
			waiting = frame != nil
			if !waiting {
				console.next <- true
				continue
			}

			lastID++
			sentAt = time.Now()
			timeout.Reset(responseTimeout)
			if _, err := s.Raw.Write(frame); err != nil {
				return fmt.Errorf("%w: %w", ErrSession, err)
			}

		case <-timeout.C:
			if waiting {
				waiting = false
				fmt.Fprintf(console.out, "no response within %v\n", responseTimeout)
				console.next <- true
			}

		case r := <-frames:
			if r.Err != nil {
				return fmt.Errorf("%w: %s closed the connection: %w", ErrSession, s.Node, r.Err)
			}
			unsolicited := r.Message.ID == 0 && r.Message.Kind != wire.Error
			if unsolicited && !c.Pushed {
				continue
			}

			took := frametext.Note{Key: frametext.KeyTook, Value: formatMillis(r.At.Sub(sentAt))}
			fmt.Fprintf(console.out, "%s\n", frametext.Show(s.Codec, r.Body, took))
			if waiting && !hasSequel(&r.Message) {
				waiting = false
				console.next <- true
			}
		}
	}
}

// interpret returns the frame to send for an input line. For a line that is invalid or sends no frame, it returns text
// to print instead.
func interpret(s session, line string, id uint64) (frame []byte, output string) {
	line = strings.TrimSpace(line)
	words := strings.Fields(line)
	table := s.Codec.Layouts()

	switch {
	case line == "" || line[0] == '#':
		return nil, ""
	case line == "help":
		return nil, ncHelp + frametext.ListFields(table, "")
	case words[0] == "help":
		return nil, frametext.ListFields(table, strings.Join(words[1:], " "))
	case words[0] == "WATCH":
		return nil, fmt.Sprintf("WATCH streams until its connection is closed; run: printf '%%s\\n' %s | nc -N %s\n",
			shell.Word(line), strings.Replace(s.Address, ":", " ", 1))
	case line[0] >= 'A' && line[0] <= 'Z':
		response, err := dev.Query(s.Address, line)
		if err != nil {
			return nil, err.Error() + "\n"
		}
		return nil, response + "\n"
	}

	request, err := frametext.ParseRequest(table, line)
	if err != nil {
		return nil, err.Error() + "\n"
	}
	frame, err = encodeRequest(s, id, request)
	if err != nil {
		return nil, err.Error() + "\n"
	}
	return frame, ""
}

// console is the input and output of an interactive session.
type console struct {
	lines   <-chan string // delivers the input lines; closed at the end of input
	next    chan<- bool   // sending a value asks for the next input line
	out     io.Writer
	restore func() // restores the terminal's mode
}

// openConsole reads from standard input. On a terminal it shows a prompt and provides line editing and history.
func openConsole(prompt string) (console, error) {
	lines := make(chan string)
	next := make(chan bool, 1)

	if !term.IsTerminal(0) {
		scanner := bufio.NewScanner(os.Stdin)
		scanner.Buffer(nil, 2*wire.MaxFrame)
		readLine := func() (string, error) {
			if !scanner.Scan() {
				return "", errors.Join(scanner.Err(), io.EOF)
			}
			return scanner.Text(), nil
		}

		go readLines(readLine, lines, next)
		return console{lines, next, os.Stdout, func() {}}, nil
	}

	saved, err := term.MakeRaw(0)
	if err != nil {
		return console{}, err
	}
	terminal := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{os.Stdin, os.Stdout}, prompt)

	go readLines(terminal.ReadLine, lines, next)
	return console{lines, next, terminal, func() { _ = term.Restore(0, saved) }}, nil
}

// readLines reads one line and sends it to lines each time it receives a value on next.
func readLines(readLine func() (string, error), lines chan<- string, next <-chan bool) {
	defer close(lines)

	for range next {
		line, err := readLine()
		if err != nil {
			return
		}
		lines <- line
	}
}
