// Package userfile reads users from JSON, CSV, TSV and xlsx files, and writes users to such files.
//
// Reading tolerates untidy files, but reports in a note whatever it skips, trims or assumes. It rejects an ambiguous
// row. Its errors and notes name the flags of the import command.
package userfile

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/google/uuid"

	"tandem/cli/userfile/codec"
	"tandem/cli/userfile/fields"
	"tandem/gateway/api"
)

// The formats, as --format names them.
const (
	NDJSON = "ndjson"
	JSON   = "json" // an array; when reading, also indented objects
	CSV    = "csv"
	TSV    = "tsv"
	XLSX   = "xlsx"
)

// maxEmptyLines is the most consecutive empty lines that a file may have. It is twice Excel's row limit, so that the
// empty rows of a saved sheet never exceed it.
const maxEmptyLines = 1 << 21

var errEmptyLines = fmt.Errorf("the file has more than %d consecutive empty lines", maxEmptyLines)

// Options control how a file is read. An empty Format, Encoding, Decimal or Sheet is detected from the file.
type Options struct {
	Format   string
	Encoding string
	Decimal  string   // fields.Point or fields.Comma
	Sheet    string   // name of the sheet to read, if the file is a workbook
	Map      []string // the values of --map, each FIELD=COLUMN
	TempDir  string   // a directory that Open may create, and that the caller removes
	Note     func(string)

	Group       *int64 // if not nil, the group of the users that have none
	Attributes  bool   // columns and members that are not fields of a user become attributes
	KeepCreated bool   // read the users' creation times
	Replaces    bool   // the users will replace stored ones, so note if the file cannot have attributes
}

// Record is one user of a file.
type Record struct {
	// Line is the line on which the record begins. If records share a line, the later ones get higher numbers, so that
	// Line always increases.
	Line int
	Text jsontext.Value // the user for the API, or the raw input if Malformed is set
	ID   string         // the user's id; empty if the record has no usable id

	Created    string // with Options.KeepCreated, the creation time as in api.Meta
	LacksGroup bool   // the group is missing, empty or null, so the user will be rejected

	Original jsontext.Value // the object in the file, if Text leaves out some of its fields

	Malformed error // the input is not a user at all
	Invalid   error // a field is ambiguous or cannot be converted; all other validation is left to the gateway
}

// Reader returns the next record, or io.EOF at the end. Any error is final.
type Reader func() (Record, error)

// reading is what the readers of all formats share.
type reading struct {
	Options
	rules fields.Rules
	noted map[string]bool // the notes that have been given, by their format strings
}

var (
	startsAsJSON = regexp.MustCompile(`^\s*(\x1e?\{|\[\s*[\]{])`)
	hasJSONLine  = regexp.MustCompile(`(^|[\r\n])\s*\[?\s*\{\s*"`)
)

// Open detects the format of a file and returns a reader of its users. For an empty file it may return io.EOF.
func Open(in io.Reader, options Options) (Reader, error) {
	mapping, err := fields.ParseMapping(options.Map)
	if err != nil {
		return nil, err
	}
	if mapping[fields.Created] != fields.CreatedTitle && !options.KeepCreated {
		return nil, errors.New("--map created=COLUMN needs --keep-created")
	}
	rules := fields.Rules{Mapping: mapping, Decimal: options.Decimal, Group: options.Group,
		KeepOthers: options.Attributes, KeepCreated: options.KeepCreated}
	r := reading{options, rules, map[string]bool{}}

	text, err := codec.OpenText(in, options.Encoding)
	switch {
	case err != nil:
		return nil, err
	case text.IsZip:
		return openWorkbook(r, text.Reader)
	case options.Format == XLSX:
		return nil, fmt.Errorf("--format %s: the file is not a workbook", XLSX)
	case len(bytes.TrimSpace(text.Sample)) == 0 && options.Format != JSON:
		return readLines(r, text), nil
	}

	isJSON := options.Format == NDJSON || options.Format == JSON
	if !isJSON && (options.Format != "" || !startsAsJSON.Match(text.Sample)) {
		next, err := openDelimited(r, text)
		if err == nil || options.Format != "" || !hasJSONLine.Match(text.Sample) {
			return next, err
		}
	}

	isDocument, list := inspectJSON(text.Sample, mapping)
	if options.Format == JSON || options.Format == "" && isDocument {
		return readDocument(r, text, list), nil
	}
	return readLines(r, text), nil
}

// recordOf returns the record of a user. input is the JSON that the user was converted from, if any.
func recordOf(line int, user fields.Object, input []byte) Record {
	record := Record{Line: line, Text: fields.EncodeObject(user, input), ID: user.ID, Created: user.Created,
		LacksGroup: user.LacksGroup, Invalid: user.Invalid}
	if user.IsPartial {
		record.Original = bytes.Clone(input)
	}

	return record
}

// note passes a message for the user to r.Note, unless a message with the same format string was passed before.
func note(r reading, format string, args ...any) {
	if !r.noted[format] {
		r.noted[format] = true
		r.Note(fmt.Sprintf(format, args...))
	}
}

// Notes for the user that the readers of several file formats share.
const (
	noteEmpty       = "the file has no users"
	noteSpacesKept  = "line %d: kept the spaces around %.60q, and around any later values like it"
	noteEmailSpaces = "line %d: kept the spaces around the email %.60q, and around any later ones; a lookup by email " +
		"finds such users only with the same spaces"
	noteDerivedID = "line %d has no id: missing ids are derived from the line number and text, so importing an " +
		"edited file can duplicate users; --map id=COLUMN names a column of ids"
	noteWindows1252 = "line %d is not UTF-8, so the file is read as Windows-1252: %.80q; " +
		"if that looks wrong, use --encoding"
)

// deriveID returns a deterministic id for a user that has none, so that retries and repeated imports create the user
// only once. For a given file, callers must pass the same line and text as earlier releases did, or an import after an
// upgrade would duplicate users.
func deriveID(line int, text []byte) string {
	// A gateway derives ids from Idempotency-Keys in the same namespace. Such a key cannot contain a space, so the
	// space here prevents collisions.
	seed := fmt.Appendf(nil, "%d %s", line, text)
	return uuid.NewHash(sha256.New(), api.IDNamespace, seed, 8).String()
}
