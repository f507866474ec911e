package userfile

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"tandem/cli/userfile/codec"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/systems"
)

// listNames are the names of arrays that are taken for users even if their first elements have no email.
var listNames = []string{"users", "accounts", "items", "data", "results", "records"}

// pageTokens are the members with which a response says that its list is incomplete.
var pageTokens = []string{"NextToken", "PaginationToken", "nextPageToken"}

// shape is how the users of a JSON file are arranged.
type shape struct {
	isDocument bool   // the file does not have one user per line
	isWrapped  bool   // the users are in an array inside an object, as in {"users": […]}
	list       string // the path of that array, once it is known
}

// inspectJSON finds the shape of a file from its first value.
func inspectJSON(r reading, text codec.Text) shape {
	sample := bytes.TrimSpace(text.Sample)
	if r.Array != "" && startsAsJSON.Match(sample) {
		return shape{true, true, r.Array}
	}
	if !bytes.HasPrefix(sample, []byte("{")) {
		return shape{isDocument: startsAsJSON.Match(sample) && sample[0] == '['}
	}

	decoder := jsontext.NewDecoder(bytes.NewBuffer(sample), lenient...)
	isHuge := false // too large to be a user
	if errors.Is(decoder.SkipValue(), io.ErrUnexpectedEOF) {
		sample, _ = text.Reader.Peek(codec.MaxRecord) // an error comes again
		isHuge = len(sample) == codec.MaxRecord
	}

	decoder.Reset(bytes.NewBuffer(sample), lenient...)
	names, err := members.ReadNames(decoder)
	isHuge = isHuge && errors.Is(err, io.ErrUnexpectedEOF)
	end := decoder.InputOffset()

	// A user can have an array of objects with emails too.
	columns := fields.Match(names, r.rules).Columns
	list := findList(r, sample)
	isFollowed := err == nil && len(bytes.TrimSpace(sample[end:])) > 0
	isIdentified := columns[fields.ID] >= 0 || columns[fields.Name] >= 0 || slices.Contains(names, "user_id")
	mayBeUser := columns[fields.Email] >= 0 || systems.Recognize(names) != "" || isFollowed && isIdentified
	if list == "" && columns[fields.Name] >= 0 && columns[fields.Name] == len(names)-1 {
		mayBeUser = true // whose name is too long
	}
	if strings.EqualFold(list, "users") && (columns[fields.Email] < 0 || !isFollowed && columns[fields.Group] < 0) {
		mayBeUser = false
	}
	if !mayBeUser && (list != "" || isHuge) {
		return shape{true, true, list}
	}

	if err != nil {
		firstLine, _, _ := bytes.Cut(bytes.TrimSpace(sample), []byte("\n"))
		return shape{isDocument: string(bytes.TrimSpace(firstLine)) == "{"}
	}
	spansLines := bytes.ContainsAny(bytes.TrimSpace(sample[:end]), "\r\n")
	sharesLine := bytes.HasPrefix(bytes.TrimLeft(sample[end:], " \t"), []byte("{"))

	return shape{isDocument: spansLines || sharesLine}
}

// findList returns the path of the first array of users in the start of an object. One named users is preferred.
func findList(r reading, sample []byte) (list string) {
	decoder := jsontext.NewDecoder(bytes.NewBuffer(sample), lenient...)
	empty := ""

	for _, err := decoder.ReadToken(); err == nil && decoder.StackDepth() > 0; {
		if decoder.PeekKind() != '[' {
			_, err = decoder.ReadToken()
			continue
		}

		path, rest := pathOf(decoder), sample[decoder.InputOffset():]
		isPreferred := strings.EqualFold(path, "users")
		if (list == "" || isPreferred) && hasUsers(r, path, rest) {
			list = path
		}

		var array jsontext.Value
		array, err = decoder.ReadValue()
		if isPreferred && err == nil && len(bytes.Trim(array, "[] \r\n")) == 0 {
			empty = path
		}
	}

	return cmp.Or(list, empty)
}

// pathOf returns the path of the member whose name a decoder has just read.
func pathOf(decoder *jsontext.Decoder) string {
	steps := decoder.StackPointer().Tokens()
	return strings.Join(slices.Collect(steps), ".")
}

// hasUsers reports whether an array starts with objects, of which one is a user. The first need not show that: in an
// export from Keycloak it is often an administrator without an email. text is what follows the array's name.
func hasUsers(r reading, path string, text []byte) bool {
	text = bytes.TrimLeft(text[:min(len(text), codec.SampleSize)], ": \t\r\n")
	decoder := jsontext.NewDecoder(bytes.NewBuffer(text), lenient...)
	isList := slices.Contains(listNames, strings.TrimPrefix(strings.ToLower(path), "data."))

	for _, err := decoder.ReadToken(); err == nil && decoder.PeekKind() == '{'; {
		var names []string
		names, err = members.ReadNames(decoder)
		if isList || systems.Recognize(names) != "" || fields.Match(names, r.rules).Columns[fields.Email] >= 0 {
			return true
		}
	}

	return false
}

// nextElement returns the next JSON value that should be a user. It skips enclosing brackets and, in a wrapping object,
// everything but the array of users. If that is not known yet, it is the first that has any.
func nextElement(r reading, text codec.Text, decoder *jsontext.Decoder, s *shape) (value jsontext.Value, err error) {
	for err == nil {
		kind, depth := decoder.PeekKind(), decoder.StackDepth()
		container, tokens := decoder.StackIndex(depth)
		mayWrap := depth == 0 || (depth == 1 && r.Array != "") // Keycloak exports all its realms as one array
		opens := (kind == '[' && depth == 0) || (kind == '{' && s.isWrapped && mayWrap)
		if container != '{' && kind != ']' && !opens {
			return decoder.ReadValue()
		}

		if container == '{' && kind == '[' {
			path := pathOf(decoder)
			ahead, _ := text.Reader.Peek(codec.SampleSize) // an error comes again
			isCandidate := path != s.list && hasUsers(r, path, slices.Concat(decoder.UnreadBuffer(), ahead))
			if isCandidate && s.list == "" {
				s.list = path
			} else if isCandidate {
				note(r, "ignoring the array %.40q, which may have users too; --array reads it instead", path)
			}
			if path != s.list {
				err = decoder.SkipValue()
				continue
			}
			note(r, noteList, path)
		}

		var token jsontext.Token
		token, err = decoder.ReadToken()
		isValue := err == nil && kind == '"' && depth == 1 && tokens%2 == 1
		if isValue && token.String() != "" && slices.Contains(pageTokens, pathOf(decoder)) {
			note(r, "the file has a %s, so the system has more users than this page; import every page", pathOf(decoder))
		}
	}

	return nil, err
}

const noteList = "reading the users in the array %.40q, and ignoring the rest of the file"
