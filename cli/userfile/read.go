// Package userfile reads users from JSON, CSV, TSV and xlsx files, and writes users to such files.
//
// Reading tolerates untidy files, but reports in a note whatever it skips, trims or assumes. It rejects an ambiguous
// row. Its errors and notes name the flags of the import command.
package userfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"tandem/cli/moment"
	"tandem/cli/userfile/codec"
	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/systems"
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

// Options control how a file is read. An empty Format, Decimal or Sheet is detected from the file.
type Options struct {
	Format    string
	Encoding  string
	Decimal   string   // fields.Point or fields.Comma
	Sheet     string   // name of the sheet to read, if the file is a workbook
	Map       []string // the values of --map, each FIELD=COLUMN
	Array     string   // the path of the users' array, if the file is a JSON object
	Columns   []string // the titles of a table that has no header
	Omit      []string
	Public    []string // the attributes that are no secrets, whatever they look like
	Private   []string // those that are, likewise
	Types     []string // the values of --type, each COLUMN=TYPE
	Nulls     []string // the texts that stand for no value
	From      string   // the system that wrote the file; implies Attributes and KeepCreated
	Model     string   // the model of the accounts, in a dump of Django
	Match     string   // the field that identifies users in place of the id
	TimeZone  string
	DateOrder string
	TempDir   string // a directory that Open may create, and that the caller removes
	Note      func(string)

	Group       *int64 // if not nil, the group of the users that have none
	Attributes  bool   // columns and members that are not fields of a user become attributes
	KeepCreated bool   // read the users' creation times
	Replaces    bool   // the users will replace stored ones
	Partial     bool   // the file may be a part of a longer list
	Merges      bool   // the users will be merged into stored ones, and so may lack fields

	AllowClearPasswords bool
}

// Reader returns the next record, or at the end io.EOF or an ErrPartial. Any error is final.
type Reader func() (Record, error)

// reading is what the readers of all formats share.
type reading struct {
	Options
	rules  fields.Rules
	noted  map[topic]bool
	seen   map[uint64]int32 // for deriveID
	models *systems.Models
}

var (
	startsAsJSON = regexp.MustCompile(`^\s*(\x1e?\{|\[\s*[\]{])`)
	hasJSONLine  = regexp.MustCompile(`(^|[\r\n])\s*\[?\s*\{\s*"`)
	sqlStatement = regexp.MustCompile(`(?im)^[ \t]*(insert\s+into\s+[\w."\x60]+\s*(\(|values\b)|` +
		`create\s+table\s[\w."\x60\s]+\(|copy\s.*\sfrom\s+stdin)`)
)

var errSQL = errors.New("this is SQL; load it into a database, and export the users' table as CSV or JSON")

// Open detects the format of a file and returns a reader of its users. For an empty file it may return io.EOF.
func Open(in io.Reader, options Options) (Reader, error) {
	r, err := newReading(options)
	if err != nil {
		return nil, err
	}
	text, err := codec.OpenText(in, options.Encoding)
	if err != nil {
		return nil, err
	}

	if system := systems.Choose(r.From, nil); system.Columns != "" && len(r.Columns) == 0 {
		r.Columns = systems.Titles(system, widestRow(text))
	}

	var next entryReader
	switch {
	case text.IsZip:
		next, err = openWorkbook(r, text.Reader)
	case r.Format == XLSX:
		err = fmt.Errorf("--format %s: the file is not a workbook", XLSX)
	case len(bytes.TrimSpace(text.Sample)) == 0:
	case isSQL(text.Sample):
		err = errSQL
	case r.Format == CSV, r.Format == TSV, r.Format == "" && !startsAsJSON.Match(text.Sample):
		next, err = openDelimited(r, text)
		if r.Format == "" && hasJSONLine.Match(text.Sample) {
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}

	if next == nil {
		s, err := inspectJSON(r, &text)
		if err != nil {
			return nil, err
		}
		if r.Format == JSON || r.Format == "" && s.isDocument {
			next = readDocument(r, text, s)
		} else {
			next = readLines(r, text)
		}
	}

	return readRecords(r, next), nil
}

// isSQL reports whether a line starts with a statement, outside any quoted cell. Its list of columns would pass for a
// header.
func isSQL(sample []byte) bool {
	if startsAsJSON.Match(sample) {
		return false
	}
	at := sqlStatement.FindIndex(sample)

	return at != nil && bytes.Count(sample[:at[0]], []byte(`"`))%2 == 0
}

// widestRow returns the most cells that one of a text's first rows has, or 0 if it is no delimited table.
func widestRow(text codec.Text) (cells int) {
	if text.IsZip || startsAsJSON.Match(text.Sample) {
		return 0
	}

	rows, _ := headerCandidates(text, maxTitleRows)
	for _, row := range rows {
		cells = max(cells, len(row.titles))
	}
	return cells
}

// newReading checks the options, and adds what they imply.
func newReading(o Options) (reading, error) {
	if o.From != "" {
		o.Attributes, o.KeepCreated = true, true
	}
	system := systems.Choose(o.From, nil)
	if o.Model != "" && !system.HasModels {
		return reading{}, errors.New("--model needs --from django")
	}

	mapping, err := fields.ParseMapping(o.Map, system)
	if err != nil {
		return reading{}, err
	}
	rules := fields.Rules{Mapping: mapping, From: o.From, Omit: o.Omit, Decimal: o.Decimal, DateOrder: o.DateOrder,
		Group: o.Group, KeepOthers: o.Attributes, KeepCreated: o.KeepCreated, Merges: o.Merges, Replaces: o.Replaces}
	rules.Match = o.Match
	if fields.IsMapped(rules, fields.Created) && !o.KeepCreated {
		return reading{}, errors.New("--map created=COLUMN needs --keep-created")
	}

	rules.Nulls = o.Nulls
	rules.Types, err = fields.ParseTypes(o.Types)
	if err != nil {
		return reading{}, err
	}
	if rules.Types != nil && !o.Attributes {
		return reading{}, errors.New("--type needs --attributes")
	}

	if o.TimeZone != "" {
		rules.Zone, err = moment.ParseZone(o.TimeZone)
	}
	if err != nil {
		return reading{}, fmt.Errorf("--time-zone %w", err)
	}

	return reading{o, rules, map[topic]bool{}, map[uint64]int32{}, &systems.Models{Chosen: strings.ToLower(o.Model)}}, nil
}
