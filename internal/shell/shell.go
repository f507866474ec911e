// Package shell quotes the arguments of commands that messages suggest, for POSIX shells, zsh and fish.
package shell

import (
	"regexp"
	"strings"
)

// plain matches a word that needs no quotes. zsh replaces one that starts with "=" by the path of a program.
var plain = regexp.MustCompile(`^[\w./:+-][\w./:=+,-]*$`)

// Word returns a text as one word of a command, in quotes only if it needs them. Give the result no precision in
// a format: without its closing quote, the next quoted text would run.
func Word(text string) string {
	if plain.MatchString(text) {
		return text
	}
	return Quote(text)
}

// escapes puts backslashes outside the quotes, like apostrophes, because fish reads escapes within them.
var escapes = strings.NewReplacer(`'`, `'\''`, `\`, `'\\'`)

// Quote returns a text in single quotes.
func Quote(text string) string { return "'" + escapes.Replace(text) + "'" }
