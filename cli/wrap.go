package cli

import (
	"regexp"
	"strings"

	"github.com/mattn/go-runewidth"
)

// lineWidth is the width of the narrowest terminal that the output should fit.
const lineWidth = 80

// unbreakable matches a word. A command in backticks counts as one, so that it can be copied.
var unbreakable = regexp.MustCompile("(?:`[^`]*`|\\S)+")

// wrapped returns a label and a text in lines of lineWidth, with the text indented by the label's width. Only a single
// word can make a line longer.
func wrapped(label, text string) string {
	indent := min(runewidth.StringWidth(label), lineWidth/2)
	lines, line := "", label

	for i, word := range unbreakable.FindAllString(text, -1) {
		switch {
		case i == 0:
			line += word
		case runewidth.StringWidth(line+" "+word) <= lineWidth:
			line += " " + word
		default:
			lines += line + "\n"
			line = strings.Repeat(" ", indent) + word
		}
	}

	return lines + line + "\n"
}
