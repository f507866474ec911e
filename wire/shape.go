package wire

import "strings"

// Type is what msgpack writes for an element of a frame.
type Type uint8

// The types. Numbers, texts, bytes and booleans have no elements.
const (
	Unsigned Type = iota + 1
	Signed
	String
	Bytes
	Boolean
	Tuple    // an array of the elements, in order
	Repeated // an array in which the elements come again and again, flat: [shard epoch shard epoch …]
)

// Shape says how an element of a frame lies there, for tools that show frames or make them. It is of the same table
// that Tandem itself reads and writes by.
type Shape struct {
	Name     string
	Type     Type
	Words    []string // of a number, by value: what it stands for; "" for a value that has no name
	Elements []Shape  // of a tuple, and what is repeated
}

// Layout is a row of the frame table.
type Layout struct {
	Name     string  // of the kind
	Checksum bool    // whether the last element is a CRC32C
	Fields   []Shape // behind kind and request id, in order
}

// Layouts returns the frame table by kind, as the codec's version has it.
func (c Codec) Layouts() []Layout {
	table := make([]Layout, kindsOf(c.version))
	for kind, fields := range c.layouts[:len(table)] {
		row := Layout{Name: kindWords[kind], Checksum: carriesData[kind]}
		for i := range fields {
			if f := &fields[i]; f.since <= c.version && (f.until == 0 || f.until >= c.version) {
				row.Fields = append(row.Fields, f.shape)
			}
		}
		table[kind] = row
	}
	return table
}

// The words for kinds and for the values of fields. Tests hold them to the constants in message.go.
var (
	kindWords = strings.Fields(`error hello welcome ping pong get write outcome count counts list page ask position
		append stored applied streamerror snapbegin snapdata snapend leaseping leasepong raft views storedpiece
		ages snapsum scrub`)
	codeWords = append([]string{""}, strings.Fields(`badframe wrongversion wrongcluster wrongincarnation wrongring
		wrongshards wronglease wrongname wrongstore badrequest notleader nothere unavailable overdue busy disk stuck
		answerlost wrongcertificate`)...)
	phaseWords  = []string{"", "count", "start", "result", "failed"}
	opWords     = []string{"", "create", "update", "delete"}
	resultWords = []string{"", "found", "created", "updated", "deleted", "missing", "exists", "mismatch", "oversized",
		"reused"}
)

// The elements of composed fields, in order.
var (
	recordElements = []Shape{{Name: "id", Type: String}, {Name: "name", Type: String}, {Name: "email", Type: String},
		{Name: "group", Type: Signed}, {Name: "epoch", Type: Unsigned}, {Name: "lsn", Type: Unsigned}}
	entryElements = []Shape{{Name: "request", Type: Bytes}, {Name: "result", Type: Unsigned, Words: resultWords},
		tuple("record", recordElements), {Name: "wall", Type: Signed}}
	viewElements      = append(unsignedElements("epoch leader backup"), Shape{Name: "insync", Type: Boolean})
	startElements     = unsignedElements("start nonce")
	lastEntryElements = unsignedElements("shard epoch lastepoch lsn")
)

// unsignedElements are the unsigned integers that a text names; "and" between them is no name.
func unsignedElements(names string) (elements []Shape) {
	for _, name := range strings.Fields(strings.Replace(names, " and ", " ", 1)) {
		elements = append(elements, Shape{Name: name, Type: Unsigned})
	}
	return elements
}

func tuple(name string, elements []Shape) Shape {
	return Shape{Name: name, Type: Tuple, Elements: elements}
}

func list(name string, elements []Shape) Shape {
	return Shape{Name: name, Type: Repeated, Elements: elements}
}
