package userfile

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"tandem/cli/userfile/codec"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/internal/lists"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/systems"
	"tandem/wire/api"
)

// maxLayouts bounds the memory for a file whose users have ever new members.
const maxLayouts = 1024

// objects is the state of reading JSON objects.
type objects struct {
	system  systems.System
	decoder jsontext.Decoder
	layouts map[string]*fields.Layout // by the members' names
}

func newObjects(r reading) *objects {
	return &objects{system: systems.Choose(r.From, nil), layouts: map[string]*fields.Layout{}}
}

// readLines reads one JSON value per line. A malformed line does not affect the others.
func readLines(r reading, text codec.Text) entryReader {
	o := newObjects(r)
	line := 0
	isEmpty := true

	return func() (entry, error) {
		for range maxEmptyLines + 1 {
			raw, err := codec.ReadLine(text)
			line++
			if err == io.EOF && isEmpty {
				note(r, noteEmpty)
			}
			if err == codec.ErrGap {
				err = fmt.Errorf("line %d: %w", line, err)
			}
			if err == nil {
				err = codec.CheckEncoding(text, line, raw)
			}
			if err != nil {
				return entry{}, err
			}

			raw = bytes.TrimSpace(bytes.TrimPrefix(raw, []byte(codec.ByteOrderMark)))
			raw = bytes.TrimPrefix(raw, []byte("\x1e")) // the record separator of RFC 7464
			if bytes.HasSuffix(raw, []byte("},")) {
				raw = raw[:len(raw)-1]
			}

			if len(raw) > 0 {
				isEmpty = false
				return objectEntry(r, text, o, line, "", raw), nil
			}
		}

		return entry{}, errEmptyLines
	}
}

// readDocument reads a sequence of objects and arrays of objects, however it is indented. A syntax error ends the
// reading, because nothing marks the start of the next user.
func readDocument(r reading, text codec.Text, s shape) entryReader {
	o := newObjects(r)
	var unread bytes.Buffer // a copy of the input that the decoder has read beyond offset, for counting lines
	decoder := jsontext.NewDecoder(io.TeeReader(text.Reader, &unread), lists.Lenient...)
	var offset int64
	line, previous := 1, 0

	return func() (entry, error) {
		key, value, err := nextElement(r, text, decoder, &s)
		for value == nil && err == nil {
			skipped := unread.Next(int(decoder.InputOffset() - offset))
			line += codec.CountLines(skipped, text.CREndings)
			offset = decoder.InputOffset()
			codec.ResetGap(text)
			key, value, err = nextElement(r, text, decoder, &s)
		}
		if errors.Is(err, codec.ErrGap) {
			return entry{}, fmt.Errorf("after line %d: %w", line, codec.ErrGap)
		}
		if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
			line += codec.CountLines(unread.Next(int(max(syntax.ByteOffset-offset, 0))), text.CREndings)
			return entry{}, fmt.Errorf("line %d: malformed JSON: %w", line, syntax.Err)
		}
		if err == io.EOF && s.isWrapped && !s.isFound {
			err = errors.New("found no array of users; give its path with --array, as in --array data.people")
		}
		if err == io.EOF && previous == 0 {
			note(r, noteEmpty)
		}
		if err == io.EOF && !r.Partial {
			err = cmp.Or(checkPages(s.paging), err)
		}
		if err != nil {
			return entry{}, err
		}

		start := decoder.InputOffset() - int64(len(value))
		line += codec.CountLines(unread.Next(int(start-offset)), text.CREndings)
		offset = start
		if err := codec.CheckEncoding(text, line, value); err != nil {
			return entry{}, err
		}

		// Give each user a higher line number than the previous one, even if they share a line, so that an import can
		// resume between them with --first.
		previous = max(line, previous+1)

		return objectEntry(r, text, o, previous, key, value), nil
	}
}

// objectEntry converts a JSON value. A key that is not empty is its id, unless it has one.
func objectEntry(r reading, text codec.Text, o *objects, line int, key string, raw []byte) (e entry) {
	codec.ResetGap(text)
	e.Line, e.Text = line, bytes.Clone(raw)
	if len(raw) > codec.MaxRecord {
		e.Malformed = fmt.Errorf("expected at most %d bytes of JSON for one user, found %d", codec.MaxRecord, len(raw))
		return e
	}

	object := e.Text
	all, err := members.Read(&o.decoder, object)
	if faults := api.AttributeFaults(err, "/attributes"); faults != nil {
		e.Invalid = errors.New(faults[0].Field + ": " + faults[0].Detail)
	} else if err != nil {
		e.Malformed = fmt.Errorf("expected a JSON object: %w", err)
	}
	if all == nil {
		return e
	}

	all, isLifted := systems.Lift(o.system, all)
	if isLifted && o.system.HasModels {
		isAccount, remark, err := systems.TakeModel(r.models, o.system, all)
		if remark != "" {
			r.Note(remark)
		}
		if !isAccount {
			return entry{isSkipped: true, refusal: err}
		}
	}

	layout := layoutOf(r, o, all)
	if key != "" && layout.Columns[fields.ID] < 0 && members.Index(all, "id") < 0 {
		all = slices.Insert(all, 0, members.Member{Name: "id", Value: members.Quote(key)})
		layout, object = layoutOf(r, o, all), members.Object(all)
	}
	e.Text, e.Invalid = object, layout.Err
	if e.Invalid != nil {
		return e
	}

	e.all, e.layout = all, layout
	e.user, e.Original = fields.Convert(all, layout, r.rules, false), object
	if name := e.user.Text[fields.Name]; strings.Trim(name, " ") != name {
		note(r, noteSpacesKept, line, "", name)
	}
	if email := e.user.Text[fields.Email]; strings.Trim(email, " ") != email && !strings.ContainsFunc(email, isInvisible) {
		note(r, noteEmailSpaces, line, email)
	}
	if hadDerivedID(&e.user) {
		e.FormerID = hashID(line, object)
	}

	return e
}

// layoutOf matches each list of names only once.
func layoutOf(r reading, o *objects, all []members.Member) *fields.Layout {
	key := make([]byte, 0, 512)
	for _, member := range all {
		key = append(append(key, member.Name...), 0xff) // no UTF-8 has that byte
	}

	layout := o.layouts[string(key)]
	if layout == nil {
		if len(o.layouts) == maxLayouts {
			clear(o.layouts)
		}
		layout = fields.Match(members.Names(all), r.rules)
		o.layouts[string(key)] = layout
	}

	return layout
}
