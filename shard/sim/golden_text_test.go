package sim

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/shard/views"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// traceWords maps each enumeration type to the names of its constants, as words. They are parsed from the sources, so
// that traces use the same terms as the code.
type traceWords map[reflect.Type][]string

func readWords() (traceWords, error) {
	all := traceWords{}
	for _, list := range []struct {
		file string
		kind any
	}{{"../replica/event.go", replica.EventKind(0)}, {"../replica/event.go", replica.EffectKind(0)},
		{"../lease/event.go", lease.EventKind(0)}, {"../lease/event.go", lease.EffectKind(0)},
		{"../views/service.go", views.EventKind(0)}, {"../views/service.go", views.EffectKind(0)},
		{"../notice.go", shard.Notice(0)}, {"../reply.go", shard.Refusal(0)}, {"../change.go", traceOp(0)},
		{"../reply.go", traceResult(0)}} {
		file, err := parser.ParseFile(token.NewFileSet(), list.file, nil, 0)
		if err != nil {
			return nil, err
		}
		kind := reflect.TypeOf(list.kind)
		all[kind] = constants(file, strings.TrimPrefix(kind.Name(), "trace"))
		if len(all[kind]) < 3 {
			return nil, fmt.Errorf("found too few constants in %s for type %s, want at least 2", list.file, kind.Name())
		}
	}
	for _, name := range slices.Concat(hiddenFields, timeFields) {
		if !slices.ContainsFunc([]any{replica.Event{}, replica.Effect{}, lease.Event{}, lease.Effect{}, views.Event{},
			views.Effect{}, replica.NewView{}, replica.SnapshotPart{}}, func(x any) bool { return reflect.ValueOf(x).FieldByName(name).IsValid() }) {
			return nil, fmt.Errorf("hiddenFields or timeFields lists %s, but no event or effect has that field", name)
		}
	}
	return all, nil
}

// traceOp and traceResult stand in for shard.Op and shard.Result, which are aliases of the same type.
type (
	traceOp     uint8
	traceResult uint8
)

// traceNames has the constants for which the golden traces use other words.
var traceNames = map[string]string{"SendRepair": "feed", "RepairSent": "feed done", "ReleaseTurn": "feed over"}

// constants returns the names of a type's constants as words, indexed by value. The values start at 1.
func constants(file *ast.File, kind string) []string {
	names := []string{"-"}
	for _, d := range file.Decls {
		list, ok := d.(*ast.GenDecl)
		if !ok || list.Tok != token.CONST {
			continue
		}
		if first, ok := list.Specs[0].(*ast.ValueSpec).Type.(*ast.Ident); !ok || first.Name != kind {
			continue
		}
		for _, s := range list.Specs {
			name := s.(*ast.ValueSpec).Names[0].Name
			names = append(names, cmp.Or(traceNames[name], splitWords(name)))
		}
	}
	return names
}

// splitWords splits an identifier into words: PeerStored becomes "peer stored".
func splitWords(name string) string {
	var b strings.Builder
	for i, c := range name {
		if lower := unicode.ToLower(c); i > 0 && lower != c && unicode.IsLower(rune(name[i-1])) {
			b.WriteByte(' ')
		}
		b.WriteRune(unicode.ToLower(c))
	}
	return strings.ReplaceAll(b.String(), "lsn", "LSN")
}

// hiddenFields are the fields of events and effects that a trace omits, because they are constant or of no interest to
// a reader. timeFields are those that hold a time on a node's clock.
var (
	hiddenFields = strings.Fields("Kind Now Shard Caller Stream Store Lease At About Wall Began Current Exists Version " +
		"Data To History Records Deadline Text Ages Node Fit Others Prompt LeastDelay Room Stores Tenure Wrote AsideKind Tally " +
		"Ahead Earliest PingedAt")
	timeFields = strings.Fields("Until")
)

// describe formats an event or an effect as its kind and its non-zero fields. clock converts a time on the node's clock
// to trace time.
func (words traceWords) describe(x any, clock func(int64) string) string {
	v := reflect.Indirect(reflect.ValueOf(x))
	kind := words.describeValue(v.FieldByName("Kind"))
	parts := []string{}
	for _, field := range fieldsOf(v) {
		f, name := field.value, field.name
		switch {
		case name == "Data" && f.Len() > 0:
			parts = append(parts, describeMessage(f.Bytes(), v.Type().Name() == "Event"))
		case name == "To" && strings.HasPrefix(kind, "peer") && v.FieldByName("Data").Len() == 0:
			parts = append(parts, fmt.Sprint("db-", f.Int()))
		case f.IsZero() || f.Kind() == reflect.Slice && f.Len() == 0 || slices.Contains(hiddenFields, name):
		case name == "Until" && v.Type() == reflect.TypeFor[replica.Event]() && kind == "drain asked": // only an id
		case slices.Contains(timeFields, name):
			parts = append(parts, splitWords(name)+" "+clock(f.Int()))
		case f.Kind() == reflect.Struct && name == "Start": // part of the handshake
		case f.Kind() == reflect.Bool:
			parts = append(parts, splitWords(name))
		case f.CanInt(), f.CanUint() && f.Kind() == reflect.Uint64 && name != "Member":
			parts = append(parts, fmt.Sprint(splitWords(name), " ", f.Interface()))
		default:
			parts = append(parts, words.describeValue(f))
		}
	}
	parts = slices.DeleteFunc(parts, func(s string) bool { return s == "" })
	if len(parts) == 0 {
		return kind
	}
	return kind + " (" + strings.Join(parts, ", ") + ")"
}

// traceField is a field of an event or an effect.
type traceField struct {
	name  string
	value reflect.Value
}

// fieldsOf lists the fields of a struct, and replaces the parts of a replica's event with their own fields.
func fieldsOf(v reflect.Value) (fields []traceField) {
	for i := range v.NumField() {
		switch f := v.Field(i); f.Interface().(type) {
		case replica.Lookup, *replica.NewView, *replica.SnapshotPart:
			if !f.IsZero() {
				fields = append(fields, fieldsOf(reflect.Indirect(f))...)
			}
		default:
			fields = append(fields, traceField{v.Type().Field(i).Name, f})
		}
	}
	return fields
}

// describeValue formats a field that is not a plain number.
func (words traceWords) describeValue(v reflect.Value) string {
	parts := []string{}
	switch x := v.Interface().(type) {
	case uint64:
		return fmt.Sprint("db-", shard.NodeOf(x))
	case *replica.Event:
		return words.describeValue(reflect.ValueOf(x.Change))
	case shard.Change:
		return strings.TrimPrefix(words[reflect.TypeFor[traceOp]()][x.Op]+" "+x.ID, "- ")
	case shard.Reply:
		if x.Refusal > 0 {
			return words[reflect.TypeOf(x.Refusal)][x.Refusal] + ": " + x.Reason
		}
		return fmt.Sprint(words[reflect.TypeFor[traceResult]()][x.Result], " ", x.Record.ID, ", LSN ", x.Record.LSN)
	case shard.View:
		return describeView(x)
	case views.State:
		return describeView(x.Views[0])
	case []shard.Entry:
		if n := len(x); n > 3 {
			return fmt.Sprintf("LSN %d to %d: %d writes", x[0].LSN, x[n-1].LSN, n)
		}
		for _, n := range x {
			parts = append(parts, fmt.Sprintf("LSN %d of epoch %d: %s %s", n.LSN, n.Epoch,
				words[reflect.TypeFor[traceResult]()][n.Result], n.ID))
		}
	case []shard.Proposal:
		for _, p := range x {
			parts = append(parts, fmt.Sprintf("if the epoch is %d then %s", p.Epoch, describeView(p.View)))
		}
	case []lease.Claim:
		for _, c := range x {
			parts = append(parts, fmt.Sprintf("shard %d in epoch %d", c.Shard, c.Epoch))
		}
	case []lease.LastEntry:
		for _, e := range x {
			parts = append(parts, fmt.Sprintf("the log ends at LSN %d of epoch %d", e.At.LSN, e.At.Epoch))
		}
	case []shard.View:
		return describeView(x[0])
	case []views.SavedEntry:
		return count(len(x), "record")
	default:
		if names := words[v.Type()]; names != nil {
			return names[v.Uint()]
		}
		return fmt.Sprint(x)
	}
	return strings.Join(parts, ", ")
}

func describeView(v shard.View) string {
	if v.InSync {
		return fmt.Sprintf("epoch %d: db-%d leads, db-%d in sync", v.Epoch, v.Leader, v.Backup)
	}
	return fmt.Sprintf("epoch %d: db-%d leads alone", v.Epoch, v.Leader)
}

// describeMessage formats a Raft message, using Raft's name for its type.
func describeMessage(data []byte, came bool) string {
	var m raftpb.Message
	if proto.Unmarshal(data, &m) != nil {
		return "unreadable"
	}
	parts := []string{fmt.Sprintf("%v to db-%d", m.GetType(), shard.NodeOf(m.GetTo()))}
	if came {
		parts[0] = fmt.Sprintf("%v from db-%d", m.GetType(), shard.NodeOf(m.GetFrom()))
	}
	switch n := len(m.GetEntries()); {
	case m.GetReject():
		parts = append(parts, "refused")
	case m.GetType() == raftpb.MsgAppResp:
		parts = append(parts, fmt.Sprint("stored up to ", m.GetIndex()))
	case m.GetType() == raftpb.MsgProp:
		parts = append(parts, count(n, "entry"))
	case m.GetType() == raftpb.MsgApp && n > 0:
		parts = append(parts, count(n, "entry"), fmt.Sprint("up to ", m.GetEntries()[n-1].GetIndex()))
	case m.GetType() == raftpb.MsgApp:
		parts = append(parts, fmt.Sprint("committed up to ", m.GetCommit()))
	}
	return strings.Join(parts, ", ")
}

func count(n int, what string) string {
	switch {
	case n == 1:
		return "1 " + what
	case strings.HasSuffix(what, "y"):
		return fmt.Sprint(n, " ", strings.TrimSuffix(what, "y"), "ies")
	}
	return fmt.Sprint(n, " ", what, "s")
}
