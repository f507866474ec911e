package rest

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"tandem/internal/ndjson"
	"tandem/shard"
	"tandem/wire/api"
)

// This file has the format of a batch. Both the request and the response have one line of JSON for each write:
//
//	{"op":"update","user":{"id":"ada","group":7},"if_match":"\"1-4\""}
//	{"status":200,"id":"ada","etag":"\"1-5\""}

// lineJSON is a line of a batch request. Its preconditions have the syntax of the corresponding headers.
type lineJSON struct {
	Op          string         `json:"op"`
	User        jsontext.Value `json:"user"`
	IfMatch     *string        `json:"if_match"`
	IfNoneMatch *string        `json:"if_none_match"`
	If          jsontext.Value `json:"if"`      // a filter; not a *string, which would take null for no condition
	Created     jsontext.Value `json:"created"` // for replace: a time, or null for an unknown one
}

// lineKinds maps the op of a line to its kind of write.
var lineKinds = map[string]writeKind{"create": createKind, "update": updateKind, "delete": deleteKind,
	"replace": replaceKind}

// splitLines returns the lines of a body that are not blank. capacity is the number of lines to allocate for.
func splitLines(body []byte, capacity int) ([]batchLine, *response) {
	lines := make([]batchLine, 0, capacity)
	count := 0
	for text := range bytes.Lines(body) {
		// A batch made of concatenated files can have a byte order mark on any line.
		text = bytes.TrimPrefix(text, []byte(byteOrderMark))
		text = bytes.TrimSpace(text)
		if len(text) == 0 {
			continue
		}

		count++
		if count <= maxLines { // excess lines are counted but not stored: there can be millions
			lines = append(lines, batchLine{text: text})
		}
	}

	if count == 0 || count > maxLines {
		code := api.CodeBodyTooLarge
		if count == 0 {
			code = api.CodeMalformed
		}
		return nil, newProblem(code, fmt.Sprintf("expected 1 to %d lines, found %d; none was applied", maxLines, count))
	}
	return lines, nil
}

// parseLine decodes a line into parsed, reusing its memory, and returns the kind of write.
func parseLine(text []byte, parsed *lineJSON) (writeKind, *response) {
	*parsed = lineJSON{User: parsed.User[:0]}
	if err := json.Unmarshal(text, parsed, json.RejectUnknownMembers(true)); err != nil {
		for _, root := range []jsontext.Pointer{"/user/attributes", "/user/increment", "/user/add", "/user/remove"} {
			if faults := api.AttributeFaults(err, root); faults != nil {
				return writeKind{}, newProblem(api.CodeInvalidField, "the user has invalid fields", faults...)
			}
		}

		if semantic, ok := errors.AsType[*json.SemanticError](err); ok && semantic.Err != nil {
			err = semantic.Err // the outer error would show the client our Go type names
			if name := semantic.JSONPointer.LastToken(); slices.Contains(shard.EditNames, name) {
				err = errors.New(name + " belongs inside user")
			}
		}

		detail := `malformed line, expected {"op": "create", "user": {…}}: ` + err.Error() + quotingAdvice(text)
		return writeKind{}, newProblem(api.CodeMalformed, detail)
	}

	kind, ok := lineKinds[parsed.Op]
	if !ok {
		return writeKind{}, newProblem(api.CodeInvalidField, "the line has invalid fields",
			api.FieldError{Field: "op", Detail: "expected create, update, delete or replace"})
	}
	return kind, nil
}

// parseLineUser fills in the user and the fields of a line's write, whose kind must be set. It reports whether the user
// still needs an id, or returns the result of an invalid line.
func parseLineUser(decoder *api.UserDecoder, parsed *lineJSON, w *userWrite) (lacksID bool, invalid *response) {
	user, present, badFields, err := api.DecodeUser(decoder, parsed.User, w.kind.required)
	if w.kind.op == shard.Delete && present&^api.HasID != 0 {
		badFields = append(badFields, api.FieldError{Field: "user", Detail: "a delete takes only the id"})
	}
	takesFilter := w.kind.op == shard.Update || w.kind.op == shard.Delete
	if parsed.If != nil && (!takesFilter || parsed.If.Kind() != '"') {
		badFields = append(badFields, api.FieldError{Field: "if", Detail: "expected a string, in an update or a delete"})
	}
	w.user = user
	w.edits, badFields = api.ParseEdits(w.kind.op, decoder.Edits, badFields)
	w.fields, badFields = api.PrepareWrite(w.kind.op, &w.user, present, false, badFields)
	if parsed.Created != nil {
		w.fields |= shard.HasCreated
		w.user.Created, badFields = parseCreated(w.kind.op, parsed.Created, badFields)
	}

	return present&api.HasID == 0, userProblem(parsed.Op, badFields, err)
}

// parseCreated returns the creation time that a line gives, or 0 for null. If that is invalid, it adds to badFields.
func parseCreated(op shard.Op, value jsontext.Value, badFields []api.FieldError) (int64, []api.FieldError) {
	if op != shard.Replace {
		return 0, append(badFields, api.FieldError{Field: "created", Detail: "only replace takes a creation time"})
	}

	text, _ := jsontext.AppendUnquote(nil, value) // empty unless the value is a string
	created, _ := api.ParseTime(string(text))
	if isNull := value.Kind() == 'n'; created == 0 && !isNull {
		badFields = append(badFields, api.FieldError{Field: "created", Detail: api.ErrTime.Error() + ", or null"})
	}
	return created, badFields
}

// preconditionHeaders returns the preconditions of a line as HTTP headers.
func preconditionHeaders(line *lineJSON) http.Header {
	header := http.Header{}
	if line.IfMatch != nil {
		header["If-Match"] = []string{*line.IfMatch}
	}
	if line.IfNoneMatch != nil {
		header["If-None-Match"] = []string{*line.IfNoneMatch}
	}
	return header
}

// encodeResults returns the body of a batch response: one line of JSON for each line of the request, in order.
func encodeResults(lines []batchLine) []byte {
	const usualResultBytes = 80
	body := make([]byte, 0, usualResultBytes*len(lines))
	for i := range lines {
		id, result := lines[i].user.ID, &lines[i].result
		if isUnencodedProblem(result) {
			result.body = api.EncodeProblem(result.code, result.detail, result.fields)
		}

		body = strconv.AppendInt(append(body, `{"status":`...), int64(result.status), 10)
		if id != "" {
			body, _ = jsontext.AppendQuote(append(body, `,"id":`...), id)
		}
		if result.etag != "" {
			body, _ = jsontext.AppendQuote(append(body, `,"etag":`...), result.etag)
		}
		if result.detail != "" {
			body = append(body, `,"problem":`...)
			body = append(body, bytes.TrimSpace(result.body)...)
		}
		body = append(body, "}\n"...)
	}
	return ndjson.Escape(body)
}
