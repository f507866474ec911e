package fields

import (
	"bytes"
	"slices"
	"strings"

	"tandem/cli/userfile/members"
)

var noFactor = []string{"", "false", "f", "0", "null", "[]", "{}"}

// hasSecondFactor reports whether an account needed more than its password to log in.
func hasSecondFactor(record []members.Member, l *Layout) bool {
	for _, p := range l.factors {
		value := record[p.column].Value
		if len(p.path) > 0 && !bytes.Contains(value, []byte(p.path[0])) {
			continue // much faster than parsing a list of credentials
		}

		text := members.Text(members.At(value, p.path...))
		text = strings.Join(strings.Fields(text), "") // Keycloak and others write [ ]
		if !slices.Contains(noFactor, strings.ToLower(text)) {
			return true
		}
	}

	return false
}
