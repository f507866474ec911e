package userfile

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"slices"
	"strings"

	"tandem/cli/userfile/codec"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/internal/lists"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/systems"
)

// shape is how the users of a JSON file are arranged.
type shape struct {
	isDocument bool   // the file does not have one user per line
	isWrapped  bool   // the users are one list in the document, as in {"users": […]}
	list       string // its path

	// The state of reading.
	depth   int  // of the elements of the list that is being read, or 0
	skips   bool // that list is not the users'
	isFound bool
	paging  paging
}

// inspectJSON finds the shape of a file from its first value. It may replace the text's reader.
func inspectJSON(r reading, text *codec.Text) (shape, error) {
	sample := bytes.TrimSpace(text.Sample)
	if !startsAsJSON.Match(sample) || r.Format == NDJSON {
		return shape{}, nil
	}
	if r.Array != "" {
		return shape{isDocument: true, isWrapped: true, list: r.Array}, nil
	}

	var s shape
	var found lists.Found
	switch sample[0] {
	case '[':
		found = lists.InSample(sample, r.rules)
		s = shape{isDocument: true, isWrapped: found.IsDump}
	case '{':
		s, found = inspectObject(r, *text, sample)
	}

	var err error
	if s.isWrapped && !found.IsFinal {
		found, err = lists.InText(text, r.TempDir, r.rules)
	}
	if s.isWrapped && err == nil {
		s.list, err = lists.Choose(found)
	}

	return s, err
}

// inspectObject decides whether the object at the start of a file is a user, or contains the users.
func inspectObject(r reading, text codec.Text, sample []byte) (shape, lists.Found) {
	decoder := jsontext.NewDecoder(bytes.NewBuffer(sample), lists.Lenient...)
	isHuge := false // too large to be a user
	if errors.Is(decoder.SkipValue(), io.ErrUnexpectedEOF) {
		sample, _ = text.Reader.Peek(codec.MaxRecord) // an error comes again
		isHuge = len(sample) == codec.MaxRecord
	}

	decoder.Reset(bytes.NewBuffer(sample), lists.Lenient...)
	names, err := members.ReadNames(decoder)
	isHuge = isHuge && errors.Is(err, io.ErrUnexpectedEOF)
	end := decoder.InputOffset()

	// A user can have an array of objects with emails too.
	found := lists.InSample(sample, r.rules)
	list := found.Best.Path
	isFollowed := err == nil && len(bytes.TrimSpace(sample[end:])) > 0
	columns := ownColumns(fields.Match(names, r.rules), found.Best, isFollowed)
	isIdentified := columns[fields.ID] >= 0 || columns[fields.Name] >= 0 || slices.Contains(names, "user_id")
	mayBeUser := columns[fields.Email] >= 0 || systems.Recognize(names) != "" || isFollowed && isIdentified
	if list == "" && columns[fields.Name] >= 0 && columns[fields.Name] == len(names)-1 {
		mayBeUser = true // whose name is too long
	}
	isRecord := isFollowed || columns[fields.ID] >= 0 || (isIdentified && found.Best.Rank < lists.Likely)
	if found.Best.IsKeyed && found.Best.Rank < lists.Certain && isRecord {
		mayBeUser = true // with addresses for billing and shipping, say
	}
	if strings.EqualFold(list, "users") && (columns[fields.Email] < 0 || !isFollowed && columns[fields.Group] < 0) {
		mayBeUser = false
	}
	if !mayBeUser && (list != "" || isHuge) {
		return shape{isDocument: true, isWrapped: true}, found
	}

	if err != nil {
		firstLine, _, _ := bytes.Cut(bytes.TrimSpace(sample), []byte("\n"))
		return shape{isDocument: string(bytes.TrimSpace(firstLine)) == "{"}, found
	}
	spansLines := bytes.ContainsAny(bytes.TrimSpace(sample[:end]), "\r\n")
	sharesLine := bytes.HasPrefix(bytes.TrimLeft(sample[end:], " \t"), []byte("{"))

	return shape{isDocument: spansLines || sharesLine}, found
}

// ownColumns returns the fields of an object that count as signs of a user. Beside an array of users, guessed ones
// are usually something else: a shop's "contact_email", or a page's "first" and "last".
func ownColumns(layout *fields.Layout, list lists.List, isFollowed bool) fields.Columns {
	columns := layout.Columns
	if list.Path == "" || list.IsKeyed {
		return columns
	}

	if layout.Guessed[fields.Name] != "" {
		columns[fields.Name] = -1
	}
	if layout.Guessed[fields.Email] != "" && !isFollowed {
		columns[fields.Email] = -1
	}

	return columns
}

// nextElement reads the next value that should be a user, with any key. Instead, it may skip a small part of what
// surrounds the users, and return no value.
func nextElement(r reading, text codec.Text, decoder *jsontext.Decoder, s *shape) (
	key string, value jsontext.Value, err error) {
	kind, depth := decoder.PeekKind(), decoder.StackDepth()
	container, tokens := decoder.StackIndex(depth)
	isInList := s.depth > 0

	switch {
	case kind == ']' || kind == '}':
		s.depth = 0
	case isInList && s.skips:
		return "", nil, decoder.SkipValue()
	case isInList, !s.isWrapped && kind != '[', depth == 0 && kind != '[' && kind != '{':
		if container == '{' {
			value, err = decoder.ReadValue()
			if err != nil {
				return "", nil, err
			}
			key = members.Text(value)
		}
		value, err = decoder.ReadValue()
		if err == nil {
			s.paging.users++
		}
		return key, value, err
	case !s.isWrapped:
		s.depth = 1
	case kind == '[' || kind == '{':
		if format := enterList(r, text, decoder, s); format != "" {
			note(r, format, lists.NextPath(decoder))
		}
	}

	token, err := decoder.ReadToken()
	isValue := container == '{' && tokens%2 == 1 && kind != '{' && kind != '['
	switch {
	case err != nil, !s.isWrapped:
	case isValue:
		path := slices.Collect(decoder.StackPointer().Tokens())
		readPaging(&s.paging, strings.Join(path, "."), s.list, token)
	case decoder.StackDepth() == 0:
		endPage(&s.paging)
	}

	return "", nil, err
}

// enterList decides whether the elements of the next array or object are read as users, skipped, or searched. It
// returns the format of any note about its path.
func enterList(r reading, text codec.Text, decoder *jsontext.Decoder, s *shape) (format string) {
	path, depth := lists.NextPath(decoder), decoder.StackDepth()
	isBarePage := depth == 0 && decoder.PeekKind() == '[' && s.isFound && r.Array == ""
	isChosen := path == s.list || isBarePage

	switch {
	case isChosen && decoder.PeekKind() == '[':
		format = "reading the users in the array %.40q, and ignoring the rest of the file"
	case isChosen:
		if list, _ := lists.Inspect(decoder, text.Reader, "", r.rules); !list.HasRecords {
			return ""
		}
		format = "reading the users in the object %.40q; a key is the id of a user that has none"
	case depth == 0, strings.HasPrefix(s.list, path+"."):
		return ""
	default:
		list, isList := lists.Inspect(decoder, text.Reader, "", r.rules)
		if !isList {
			return ""
		}
		if list.Rank > lists.Unlikely && list.HasRecords {
			format = "ignoring the array %.40q, which may have users too; --array reads it instead"
		}
	}

	s.depth, s.skips = depth+1, !isChosen
	s.isFound = s.isFound || isChosen

	return format
}
