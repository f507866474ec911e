package client

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"

	"github.com/google/uuid"

	"tandem/internal/api"
	"tandem/shard"
	"tandem/shard/attributes"
)

// Patch is what an update changes. Nil fields stay as they are.
type Patch struct {
	Name  *string
	Email *string
	Group *int64

	// AttributeMap sets the keys that it has, and removes those whose value is nil. Nested maps are merged likewise.
	// A nil or empty map changes nothing. Values are encoded as by encoding/json, but times in UTC and with nine
	// decimals, so that they sort rightly.
	AttributeMap map[string]any

	// Attributes is the same as a JSON merge patch (RFC 7396); a patch takes only one of the two. The JSON null, which
	// json.Marshal returns for a nil map, fails with ErrInvalid. To remove all attributes, use [Client.Replace].
	Attributes json.RawMessage
}

// Precondition makes a write fail with [ErrPreconditionFailed] unless it holds at the moment of the write. A write
// takes at most one.
type Precondition struct{ ifMatch string }

// IfMatch holds if the user has not changed since it had this ETag.
func IfMatch(etag string) Precondition { return Precondition{etag} }

// IfExists holds if the user exists.
func IfExists() Precondition { return Precondition{"*"} }

// Op is one write of a [Client.Batch].
type Op struct {
	kind   shard.Op // noWrite in a get, and in the zero Op
	record shard.Record
	fields uint8 // a set of shard.HasName etc.

	ifMatch string      // "" for no precondition
	tags    api.TagList // ifMatch, parsed

	err error // why the write is invalid
}

// noWrite is the kind of an Op that writes nothing.
const noWrite shard.Op = 0

// opGet returns the Op with which a transport reads a user.
func opGet(id string) Op {
	if err := shard.CheckID(id); err != nil {
		return Op{err: invalidFields(api.FieldError{Field: "id", Detail: err.Error()})}
	}

	return Op{record: shard.Record{ID: id}}
}

// OpCreate is [Client.Create] for a batch.
func OpCreate(user User) Op {
	if user.ID == "" {
		user.ID = uuid.NewString()
	}

	record := shard.Record{ID: user.ID, Name: user.Name, Email: user.Email, Group: user.Group}

	return newOp(Op{kind: shard.Create, record: record}, user.Attributes, nil)
}

// OpUpdate is [Client.Update] for a batch.
func OpUpdate(id string, patch Patch, condition ...Precondition) Op {
	op := Op{kind: shard.Update, record: shard.Record{ID: id}}
	if patch.Name != nil {
		op.record.Name = *patch.Name
		op.fields |= shard.HasName
	}
	if patch.Email != nil {
		op.record.Email = *patch.Email
		op.fields |= shard.HasEmail
	}
	if patch.Group != nil {
		op.record.Group = *patch.Group
		op.fields |= shard.HasGroup
	}

	if len(patch.AttributeMap) == 0 {
		return newOp(op, patch.Attributes, condition)
	}

	// A nested nil map is encoded as {}, because null would remove its key.
	merge, err := jsonv2.Marshal(patch.AttributeMap, json.DefaultOptionsV1(), api.SortableTimes(),
		jsonv2.FormatNilMapAsNull(false), jsontext.AllowInvalidUTF8(false), jsontext.EscapeForHTML(false))
	switch {
	case len(patch.Attributes) > 0:
		op.err = invalid("expected either Patch.AttributeMap or Patch.Attributes")
	case err != nil:
		op.err = invalidFields(api.FieldError{Field: "attributes", Detail: err.Error()})
	default:
		return newOp(op, merge, condition)
	}

	return op
}

// OpReplace is [Client.Replace] for a batch.
func OpReplace(user User, condition ...Precondition) Op {
	record := shard.Record{ID: user.ID, Name: user.Name, Email: user.Email, Group: user.Group}
	op := newOp(Op{kind: shard.Replace, record: record}, user.Attributes, condition)
	if user.Created.IsZero() {
		return op
	}

	op.record.Created = user.Created.UnixMilli()
	op.fields = shard.HasCreated // a replace has no other bits
	if op.record.Created < 1 || op.record.Created > shard.MaxTime {
		op.err = invalidFields(api.FieldError{Field: "created", Detail: "expected a time from 1970 to 9999"})
	}

	return op
}

// OpDelete is [Client.Delete] for a batch.
func OpDelete(id string, condition ...Precondition) Op {
	return newOp(Op{kind: shard.Delete, record: shard.Record{ID: id}}, nil, condition)
}

// newOp adds the attributes and the precondition to a write, and validates it by the gateway's rules.
func newOp(op Op, rawAttributes []byte, conditions []Precondition) Op {
	var bad []api.FieldError
	if err := shard.CheckID(op.record.ID); err != nil {
		bad = append(bad, api.FieldError{Field: "id", Detail: err.Error()})
	}
	// Name and email share a size limit. The email is to blame only if the name alone is valid.
	if err := shard.CheckText(op.record.Name, ""); err != nil {
		bad = append(bad, api.FieldError{Field: "name", Detail: err.Error()})
	} else if err := shard.CheckText(op.record.Name, op.record.Email); err != nil {
		bad = append(bad, api.FieldError{Field: "email", Detail: err.Error()})
	}

	if len(rawAttributes) > 0 {
		var fault *attributes.Fault
		op.record.Attributes, fault = attributes.Normalize(rawAttributes)
		op.fields |= shard.HasAttributes
		if fault != nil {
			bad = append(bad, api.FieldError{Field: fault.Place, Detail: fault.Reason})
		}
	}
	op.fields, bad = api.PrepareWrite(op.kind, &op.record, op.fields, false, bad)
	op.err = invalidFields(bad...)

	if len(conditions) > 0 {
		var err error
		op.ifMatch = conditions[0].ifMatch
		op.tags, err = api.ParseTags(op.ifMatch, false)

		switch {
		case len(conditions) > 1:
			op.err = invalid("expected at most one precondition, found %d", len(conditions))
		case err != nil || len(op.tags.Tags) > 1:
			op.err = invalid("IfMatch: expected the ETag of a user, with its quotes, found %.80q", op.ifMatch)
		}
	}

	return op
}
