package inspect

import (
	"bufio"
	"errors"
	"io"
	"os"

	"golang.org/x/term"

	"tandem/wire"
)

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
