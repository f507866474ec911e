package client

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"

	"github.com/google/uuid"

	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/edit"
	"tandem/wire/api"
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

	// The following fields compute attributes from the stored ones, as part of the same atomic write. Their keys are paths
	// as in a filter, such as "attributes.credits". A missing value counts as 0 or as an empty array, and one of another
	// type fails with ErrInvalid. Only Add and Remove may share a path. Values are encoded as those of AttributeMap.

	Increment map[string]any   // adds numbers exactly, up to 38 digits; a json.Number keeps a decimal's digits
	Add       map[string][]any // appends the elements that an array lacks
	Remove    map[string][]any // removes all elements that equal one of these
}

// Precondition makes a write fail with [ErrPreconditionFailed] unless it holds at the moment of the write. A write
// takes at most one of [IfMatch] and [IfExists], and at most one [If].
type Precondition struct {
	ifMatch string

	isFilter bool
	filter   string
	err      error // from binding the filter's arguments
}

// If holds if the user matches a filter, which is written as [Query.Filter] is. Each ? in it stands for the next
// argument. Only an update or a delete takes it, and a missing user gives [ErrNotFound].
func If(filter string, args ...any) Precondition {
	bound, err := api.BindFilter(filter, args)

	return Precondition{isFilter: true, filter: bound, err: err}
}

// IfMatch holds if the user has not changed since it had this ETag.
func IfMatch(etag string) Precondition { return Precondition{ifMatch: etag} }

// IfExists holds if the user exists.
func IfExists() Precondition { return Precondition{ifMatch: "*"} }

// Op is one write of a [Client.Batch].
type Op struct {
	kind   shard.Op // noWrite in a get, and in the zero Op
	record shard.Record
	fields uint8 // a set of shard.HasName etc.

	operations api.Edits
	edits      []shard.Edit // operations, parsed

	ifMatch string       // "" for none
	tags    api.TagList  // ifMatch, parsed
	filter  string       // "" for none
	terms   []shard.Term // filter, parsed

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

	if len(patch.AttributeMap) > 0 && len(patch.Attributes) > 0 {
		op.err = invalid("expected either Patch.AttributeMap or Patch.Attributes")
		return op
	}

	var merge jsontext.Value
	var errs [4]error
	merge, errs[0] = encodeMap("attributes", patch.AttributeMap)
	op.operations.Increment, errs[1] = encodeMap("increment", patch.Increment)
	op.operations.Add, errs[2] = encodeMap("add", patch.Add)
	op.operations.Remove, errs[3] = encodeMap("remove", patch.Remove)
	if err := cmp.Or(errs[:]...); err != nil {
		op.err = err
		return op
	}
	if merge == nil {
		merge = jsontext.Value(patch.Attributes)
	}

	return newOp(op, merge, condition)
}

// encodeMap returns the JSON of a patch's field, or nil if that is empty.
func encodeMap[V any](field string, members map[string]V) (jsontext.Value, error) {
	if len(members) == 0 {
		return nil, nil
	}

	// A nested nil map is encoded as {}, because null would remove its key. Add and Remove need an array, even for none.
	text, err := jsonv2.Marshal(members, json.DefaultOptionsV1(), api.SortableTimes(), jsonv2.FormatNilMapAsNull(false),
		jsonv2.FormatNilSliceAsNull(field == "attributes"), jsontext.AllowInvalidUTF8(false), jsontext.EscapeForHTML(false))
	if err != nil {
		return nil, invalidFields(api.FieldError{Field: field, Detail: err.Error()})
	}

	return text, nil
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

// newOp adds the attributes and the preconditions to a write, and validates it by the gateway's rules.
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
	op.edits, bad = api.ParseEdits(op.kind, &op.operations, bad)
	if fault := edit.Check(op.edits, op.record.Attributes); fault != nil {
		bad = append(bad, api.FieldError{Field: fault.Place, Detail: fault.Reason})
	}

	for _, condition := range conditions {
		bad = append(bad, require(&op, condition)...)
	}
	op.err = invalidFields(bad...)

	return op
}

// require adds a precondition to a write, or returns why it cannot.
func require(op *Op, condition Precondition) (bad []api.FieldError) {
	var err error
	switch {
	case !condition.isFilter && op.ifMatch == "":
		op.ifMatch = condition.ifMatch
		op.tags, err = api.ParseTags(op.ifMatch, false)
		if err != nil || len(op.tags.Tags) > 1 {
			detail := fmt.Sprintf("IfMatch: expected the ETag of a user, with its quotes, found %.80q", op.ifMatch)
			return []api.FieldError{{Detail: detail}}
		}
	case !condition.isFilter:
		return []api.FieldError{{Detail: "expected at most one precondition on the ETag"}}
	case op.filter != "":
		return []api.FieldError{{Field: api.ConditionParameter, Detail: "expected at most one; join the filters with AND"}}
	case op.kind == shard.Replace:
		return []api.FieldError{{Field: api.ConditionParameter, Detail: "only an update or a delete takes a filter"}}
	case condition.err != nil:
		return []api.FieldError{{Field: api.ConditionParameter, Detail: condition.err.Error()}}
	default:
		op.filter = condition.filter
		op.terms, bad = api.ParseCondition(&api.LastCondition{}, op.filter, false)
	}

	return bad
}
