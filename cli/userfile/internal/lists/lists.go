// Package lists finds the users in a JSON document that has other data too, such as the dump of a database.
package lists

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"tandem/cli/userfile/codec"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/systems"
)

// Root is the path of a whole document.
const Root = "."

// Lenient has decoder options that accept invalid UTF-8 and duplicate names. Each user is checked for both later, with
// its line number.
var Lenient = []jsontext.Options{jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true)}

// Rank says how likely a list is to have the users.
type Rank int

// The ranks, in rising order.
const (
	Unlikely Rank = iota
	Doubtful      // it has emails, but is named for things that have them too; or it is named users, but empty
	Possible      // by its name or by its emails
	Likely        // by both
	Certain       // it is named users
)

var (
	usersName    = regexp.MustCompile(`(?i)^(data\.)?users$`)
	responseName = regexp.MustCompile(`(?i)^(data\.)?(items|data|results?|records|rows|value)$`)
	peopleName   = regexp.MustCompile(`(?i)(user|account|people|person|member|customer|employee|staff|student|` +
		`contact|subscriber)s?$`)
	thingsName = regexp.MustCompile(`(?i)(comment|review|feedback|post|note|message|mail|ticket|order|invoice|payment|` +
		`transaction|booking|reservation|invite|invitation|reset|token|session|event|log|store|compan(y|ie))s?$`)
)

// tableSigns are the members of an object that describes a table, or that starts a dump of several.
const tableSigns = "type+version|name+rows|type+name+data|table+rows|table+data"

// List is an array, or an object that has users by their ids.
type List struct {
	Path       string
	Table      string // the name that a dump gives it
	Rank       Rank
	IsKeyed    bool
	HasRecords bool // it starts with an object; if it is keyed, it has nothing else
}

// enoughEmails ends the reading of a list that evidently has them.
const enoughEmails = 10

// content is what the first elements of an array or object are.
type content struct {
	records, named, withEmail int

	hasAccounts bool // of a known system
	hasTables   bool
	hasOthers   bool // an element is no object
}

// Inspect describes the array or object that a decoder of in will read next. If it is no list, it may contain some.
func Inspect(decoder *jsontext.Decoder, in *bufio.Reader, table string, rules fields.Rules) (l List, isList bool) {
	l = List{Path: NextPath(decoder), Table: table, IsKeyed: decoder.PeekKind() == '{'}
	unread := bytes.TrimLeft(decoder.UnreadBuffer(), ":, \t\r\n")
	ahead, _ := in.Peek(codec.SampleSize) // an error comes again
	c := readContent(io.MultiReader(bytes.NewReader(unread), bytes.NewReader(ahead)), rules)
	l.HasRecords = c.records > 0 && !(l.IsKeyed && c.hasOthers)

	name := cmp.Or(table, l.Path)
	isUsers := usersName.MatchString(name)
	isUsual := responseName.MatchString(name) || strings.EqualFold(strings.TrimPrefix(name, "data."), "accounts")
	isWellNamed := isUsual || peopleName.MatchString(name)
	hasKeyedUsers := !c.hasOthers && (c.withEmail > 1 || (isUsers && c.named+c.withEmail > 0))

	switch {
	case l.IsKeyed && !hasKeyedUsers, c.hasTables && !isUsers:
		return l, false
	case isUsers && l.HasRecords:
		l.Rank = Certain
	case c.hasAccounts, isWellNamed && c.withEmail > 0:
		l.Rank = Likely
	case c.withEmail > 0 && thingsName.MatchString(name), isUsers && !c.hasOthers:
		l.Rank = Doubtful
	case c.withEmail > 0, isUsual && l.HasRecords:
		l.Rank = Possible
	}

	return l, true
}

// readContent reads more than one element: in an export from Keycloak, the first is often an administrator without an
// email.
func readContent(in io.Reader, rules fields.Rules) (c content) {
	decoder := jsontext.NewDecoder(io.LimitReader(in, codec.SampleSize), Lenient...)
	isKeyed := decoder.PeekKind() == '{'

	for _, err := decoder.ReadToken(); err == nil; {
		if isKeyed && decoder.PeekKind() == '"' {
			_, _ = decoder.ReadToken() // an error comes again
		}
		if !isKeyed && decoder.PeekKind() == 'n' { // Firebase's database writes numbered users as an array with gaps
			_, err = decoder.ReadToken()
			continue
		}
		if kind := decoder.PeekKind(); kind != '{' {
			c.hasOthers = kind != '}' && kind != ']' && kind != 0
			break
		}

		var names []string
		names, err = members.ReadNames(decoder)
		columns := fields.Match(names, rules).Columns
		if c.records == 0 && max(columns[fields.ID], columns[fields.Email], columns[fields.Group]) < 0 {
			c.hasTables = systems.HasSigns(names, tableSigns)
		}
		c.records++
		c.hasAccounts = c.hasAccounts || systems.Recognize(names) != ""
		if columns[fields.Name] >= 0 {
			c.named++
		}
		if columns[fields.Email] >= 0 {
			c.withEmail++
		}
		if c.withEmail == enoughEmails {
			break
		}
	}

	return c
}

// NextPath returns the path of the value that a decoder will read next.
func NextPath(decoder *jsontext.Decoder) string {
	depth := decoder.StackDepth()
	steps := slices.Collect(decoder.StackPointer().Tokens())
	if container, length := decoder.StackIndex(depth); container == '[' {
		steps = append(steps[:depth-1], strconv.FormatInt(length, 10))
	}

	return cmp.Or(strings.Join(steps, "."), Root)
}
