package api

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"tandem/shard"
	"tandem/shard/attributes"
)

// The bits for the id and the meta in a set of fields. The other bits are shard.HasName, shard.HasEmail, shard.HasGroup
// and shard.HasAttributes.
const (
	HasID   = 1 << 7
	hasMeta = 1 << 6
)

// userFields lists the fields that a user must have, in the order in which missing ones are reported.
var userFields = [...]struct {
	name string
	bit  uint8
}{{"id", HasID}, {"name", shard.HasName}, {"email", shard.HasEmail}, {"group", shard.HasGroup}}

// maxSurplusErrors limits how many unknown or repeated fields of a user are reported. Each error is many times as large
// as its field, and a batch keeps those of all its lines, in the space that it has reserved for their results.
const maxSurplusErrors = 3

// TooLongDetail is the error for a name and an email that together exceed the limit.
var TooLongDetail = fmt.Sprintf("expected at most %d bytes of UTF-8 in name and email together", shard.MaxText)

const nullAttributesDetail = "null is not allowed; omit the attributes to keep them, or set single keys to null to " +
	"remove those. A replace removes all, and so does null in a PATCH of the type application/merge-patch+json"

// errJSON means that a body is not exactly one JSON value.
var errJSON = errors.New("malformed JSON")

// UserDecoder is memory that DecodeUser reuses. It is not safe for concurrent use.
type UserDecoder struct {
	Edits *Edits // receives those of each body, as parts of it; if it is nil, they are unknown fields

	buffer  bytes.Buffer
	decoder jsontext.Decoder
}

// DecodeUser decodes a user from a JSON body. It returns the set of fields that are present, and an entry for every
// field that is invalid, or required but missing, and for the first few that are unknown or repeated. It returns an
// error, with the byte offset, only for malformed JSON.
//
// The attributes are in normal form, and may be a patch. A meta is ignored.
func DecodeUser(d *UserDecoder, body []byte, required uint8) (
	user shard.Record, present uint8, bad []FieldError, err error) {
	d.buffer = *bytes.NewBuffer(body)
	dec := &d.decoder
	dec.Reset(&d.buffer, jsontext.AllowDuplicateNames(true))

	if d.Edits != nil {
		*d.Edits = Edits{}
	}

	// Open the object.
	isObject := dec.PeekKind() == '{'
	if isObject {
		_, err = dec.ReadToken()
	} else {
		_, err = dec.ReadValue() // read the whole value, because a syntax error takes precedence over the wrong type
	}
	if err != nil {
		return user, 0, nil, syntaxError(err, len(body))
	}

	// Decode its members. An invalid one does not end the loop, so that the client learns of all its mistakes at once.
	var nameBuffer [32]byte
	surplus := 0 // the members that are unknown or repeated
	for isObject && dec.PeekKind() == '"' {
		quoted, err := dec.ReadValue()
		if err != nil {
			return user, 0, nil, syntaxError(err, len(body))
		}
		name, _ := jsontext.AppendUnquote(nameBuffer[:0], quoted) // cannot fail: ReadValue validated the string

		value, err := dec.ReadValue()
		if faults := AttributeFaults(err, "/attributes"); faults != nil {
			return user, 0, append(bad, faults...), nil
		}
		if err != nil {
			return user, 0, nil, syntaxError(err, len(body))
		}

		var detail string
		bit := fieldBit(name)
		member := editsMember(d.Edits, name)
		if member != nil && *member == nil {
			end := dec.InputOffset()
			*member = body[end-int64(len(value)) : end]
			continue
		}
		if bit == 0 || present&bit != 0 {
			surplus++
			if surplus > maxSurplusErrors {
				continue
			}
		}
		switch {
		case present&bit != 0, member != nil:
			detail = "repeated field"
		case bit == 0 && d.Edits != nil && foreignOperation.Match(name):
			detail = foreignOperationDetail
		case bit == 0:
			detail = "unknown field; the application's own data belongs in attributes"
		case bit == hasMeta: // ignored, so that a client can send back a user as it has read it
		case bit == shard.HasAttributes:
			var fault *attributes.Fault
			user.Attributes, fault = attributes.Normalize(value)
			if fault != nil {
				bad = append(bad, FieldError{fault.Place, fault.Reason})
			}
		case value.Kind() == 'n':
			detail = "null is not allowed"
		default:
			detail = setField(&user, bit, value)
		}
		present |= bit

		if bit == HasID && detail == "" {
			// Updates and deletes (the requests that require an id) also accept a legacy id: ".", ".." or "changes".
			// Such a user can no longer be created, but may have been migrated from an older release.
			mayExist := required&HasID != 0 && shard.IsLegacyID(user.ID)
			if err := shard.CheckID(user.ID); err != nil && !mayExist {
				detail = err.Error()
			}
		}
		if detail != "" {
			bad = append(bad, FieldError{string(name), detail})
		}
	}

	// Close the object, which must be all of the body.
	if isObject {
		if _, err := dec.ReadToken(); err != nil {
			return user, 0, nil, syntaxError(err, len(body))
		}
	}
	if rest := bytes.TrimLeft(body[dec.InputOffset():], " \t\r\n"); len(rest) > 0 {
		return user, 0, nil, fmt.Errorf("%w: byte %d: expected the end of the body", errJSON, len(body)-len(rest))
	}
	if !isObject {
		return user, 0, []FieldError{{"", "expected an object with id, name, email and group"}}, nil
	}

	// Check the fields as a whole. The name and the email share one limit, so both are blamed for exceeding it.
	missing := required &^ present
	texts := present & (shard.HasName | shard.HasEmail)
	tooLong := shard.CheckText(user.Name, user.Email) != nil
	for _, field := range userFields {
		switch {
		case missing&field.bit != 0:
			bad = append(bad, FieldError{field.name, "required"})
		case tooLong && texts&field.bit != 0:
			bad = append(bad, FieldError{field.name, TooLongDetail})
		}
	}

	return user, present &^ hasMeta, bad, nil
}

// PrepareWrite gives a decoded user the attributes that its write frame needs, and returns the frame's fields. If the
// user is certain to be too large, it adds that to badFields. The size after a merge is known only to the leader.
//
// Many libraries encode an unset map as null, so that removes all attributes only in a declared merge patch.
func PrepareWrite(op shard.Op, user *shard.Record, present uint8, isMergePatch bool, badFields []FieldError) (
	uint8, []FieldError) {
	if op == shard.Update {
		if user.Attributes == attributes.RemoveAll && !isMergePatch {
			badFields = append(badFields, FieldError{Field: "attributes", Detail: nullAttributesDetail})
		}
		if user.Attributes == attributes.KeepAll {
			user.Attributes = ""
			present &^= shard.HasAttributes
		}
		return present &^ HasID, badFields
	}

	user.Attributes = attributes.Whole(user.Attributes)
	if user.Attributes != "" && shard.RecordText(user) > shard.MaxText {
		badFields = append(badFields, FieldError{Field: "attributes", Detail: attributes.TooLarge})
	}
	return 0, badFields
}

// fieldBit returns the bit of a field, or 0 for an unknown name.
func fieldBit(name []byte) uint8 {
	switch string(name) {
	case "id":
		return HasID
	case "name":
		return shard.HasName
	case "email":
		return shard.HasEmail
	case "group":
		return shard.HasGroup
	case "attributes":
		return shard.HasAttributes
	case "meta":
		return hasMeta
	}
	return 0
}

// setField stores a JSON value in the field with the given bit. It returns why the value is invalid, or "".
func setField(user *shard.Record, bit uint8, value jsontext.Value) string {
	if bit == shard.HasGroup {
		group, err := strconv.ParseInt(string(value), 10, 64)
		if err != nil {
			if _, err := strconv.ParseInt(strings.Trim(string(value), `"`), 10, 64); err == nil {
				return "expected an integer, found a string; omit the quotes"
			}
			if value.Kind() == '"' {
				return "expected an integer, found a string"
			}
			return "expected an integer from -9223372036854775808 to 9223372036854775807, without fraction or exponent"
		}
		user.Group = group
		return ""
	}

	if value.Kind() != '"' {
		return "expected a string"
	}

	text := []byte(value[1 : len(value)-1])
	if bytes.IndexByte(text, '\\') >= 0 { // unquoting makes a copy, so skip it if the string has no escapes
		unquoted, err := jsontext.AppendUnquote(nil, value)
		if err != nil {
			return err.Error()
		}
		text = unquoted
	}

	switch bit {
	case HasID:
		user.ID = string(text)
	case shard.HasName:
		user.Name = string(text)
	case shard.HasEmail:
		user.Email = string(text)
	}
	return ""
}

// AttributeFaults returns the invalid field if a JSON decoder failed because the attributes or edits at root have a
// repeated key, or nest even deeper than the decoder allows. For any other error it returns nil.
func AttributeFaults(err error, root jsontext.Pointer) []FieldError {
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	if !ok || syntax.JSONPointer == root || !root.Contains(syntax.JSONPointer) {
		return nil
	}

	path := slices.AppendSeq([]string{root.LastToken()}, syntax.JSONPointer[len(root):].Tokens())
	switch {
	case len(path) > attributes.MaxDepth+1:
		return []FieldError{{strings.Join(path[:attributes.MaxDepth+1], "."), attributes.TooDeep}}
	case errors.Is(err, jsontext.ErrDuplicateName):
		return []FieldError{{strings.Join(path, "."), attributes.Repeated}}
	}
	return nil
}

// unquotedText matches the decoder's message about a bare word or another kind of quote, which has no error value.
var unquotedText = regexp.MustCompile(`^invalid character '(\pL|\\'|[“”‘])' (at start of|in literal)`)

// syntaxError wraps a decoder's error in errJSON, and adds the byte offset. size is the length of the body.
func syntaxError(err error, size int) error {
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		advice := ""
		if unquotedText.MatchString(syntax.Err.Error()) {
			advice = "; JSON needs straight double quotes around keys and texts"
		}
		return fmt.Errorf("%w: byte %d: %w%s", errJSON, syntax.ByteOffset, syntax.Err, advice)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: byte %d: unexpected end of the body", errJSON, size)
	}
	return fmt.Errorf("%w: %w", errJSON, err)
}
