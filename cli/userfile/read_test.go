package userfile

import (
	"bytes"
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/unicode"

	"tandem/cli/userfile/codec"
	"tandem/internal/slow"
	"tandem/wire/api"
)

const (
	titles   = "id,name,email,group\n"
	plainCSV = titles + "7,Søren Brück,sb@example.org,12\n8,\"Okoro, Ada\",ao@example.org,-4500\n"
	first    = `{"id":"7","name":"Søren Brück","email":"sb@example.org","group":12}`
	second   = `{"id":"8","name":"Okoro, Ada","email":"ao@example.org","group":-4500}`
)

var plainUsers = []api.User{
	{ID: "7", Name: "Søren Brück", Email: "sb@example.org", Group: 12},
	{ID: "8", Name: "Okoro, Ada", Email: "ao@example.org", Group: -4500},
}

func sameUsers(a, b []api.User) bool {
	return slices.EqualFunc(a, b, func(a, b api.User) bool { return api.SameUser(&a, &b) })
}

// result is everything that reading a file yields.
type result struct {
	users    []api.User
	lines    []int
	formerID string // of the last user
	secrets  []string
	said     string // notes, rejections and the final error, one to a line
}

func readAll(t testing.TB, in io.Reader, options Options) (got result) {
	t.Helper()
	options.TempDir = filepath.Join(t.TempDir(), "workbook")
	options.Note = func(note string) { got.said += "note: " + note + "\n" }

	next, err := Open(in, options)
	for err == nil {
		var record Record
		if record, err = next(); err != nil {
			break
		}

		var user api.User
		if bad := cmp.Or(record.Malformed, record.Invalid, json.Unmarshal(record.Text, &user)); bad != nil {
			got.said += fmt.Sprintf("rejected %d: %v\n", record.Line, bad)
			continue
		}
		got.users = append(got.users, user)
		for _, secret := range record.Secrets {
			got.secrets = append(got.secrets, strings.Join(secret.Path, "."))
		}
		got.formerID = record.FormerID
		got.lines = append(got.lines, record.Line)
	}
	if err != io.EOF {
		got.said += "error: " + err.Error()
	}

	return got
}

func readText(t testing.TB, text string, options Options) result {
	t.Helper()
	return readAll(t, strings.NewReader(text), options)
}

func encoded(e encoding.Encoding, text string) string {
	text, err := e.NewEncoder().String(text)
	if err != nil {
		panic(err)
	}
	return text
}

func gzipped(text string) string {
	page, _ := compress([]byte(text))
	return string(page)
}

func replace(text string, pairs ...string) string {
	return strings.NewReplacer(pairs...).Replace(text)
}

func TestOrdinaryFiles(t *testing.T) {
	lines := first + "\n" + second + "\n"
	indented := replace(lines, "{", "{\n  ", `","`, "\",\n  \"", "}", "\n}")
	semicolons := replace(plainCSV, `"Okoro, Ada"`, "Okoro, Ada", ",", ";")

	for name, c := range map[string]struct {
		text, note string
		options    Options
	}{
		"plain":           {text: plainCSV},
		"no final ending": {text: strings.TrimSpace(plainCSV)},
		"semicolons":      {text: semicolons},
		"tabs":            {text: replace(semicolons, ";", "\t")},
		"sep line":        {text: "sep=;\n" + semicolons, note: "header on line 2"},
		"title":           {text: "Staff, \"draft\n,,,\n" + plainCSV, note: "header on line 3"},
		"header spelling": {text: replace(plainCSV, titles, "\" ID\", Name ,E-Mail,GROUP:\n")},
		"empty rows":      {text: replace(plainCSV, "12\n", "12\n\n  \n,,,\n") + ",,,,,\n"},
		"empty column":    {text: replace(plainCSV, "\n", ",\n")},
		"extra columns":   {text: replace(plainCSV, "group", "group,age", "12", "12,50", "00", "00,"), note: `["age"]`},
		"padding":         {text: replace(plainCSV, ", ", ", ", ",", ", "), note: "removed the spaces"},
		"decimals":        {text: replace(plainCSV, "12", "12.0", "4500", "4.500E+03")},
		"concatenated":    {text: replace(plainCSV, "12\n", "12\n\uFEFF"+titles), note: "repeated header"},
		"DOS end of file": {text: plainCSV + dosEndOfFile},
		"quoted header again": {text: replace(plainCSV, "12\n", "12\n\uFEFF\"name\",id,email,group\n",
			`8,"Okoro, Ada"`, `"Okoro, Ada",8`), note: "another header"},
		"other order": {text: replace(plainCSV, "12\n", "12\nid,email,name,group\n",
			`"Okoro, Ada",ao@example.org`, `ao@example.org,"Okoro, Ada"`), note: "another header"},
		"other separator": {text: replace(plainCSV, "12\n8,", "12\nID;Name;E-Mail;Group\n8;", `",ao`, `";ao`, ",-", ";-"),
			note: "another header"},
		"comma in a title": {text: replace(plainCSV, "name", `"Last, First"`),
			options: Options{Map: []string{"name=Last", " First"}}},
		"decimal comma": {text: replace(semicolons, "12", "12,00", "4500", "4.500"), options: Options{Decimal: "comma"}},
		"mapped": {text: replace(plainCSV, titles, "No.,Full name,email,Team\n"),
			options: Options{Map: []string{"id=no", "name=Full Name", "Team=group"}}},

		"lines":         {text: lines},
		"array":         {text: "[" + first + "," + second + "]"},
		"pages":         {text: "[" + first + "]\n[]\n[" + second + "]\n"},
		"one line":      {text: first + second},
		"stream":        {text: indented},
		"indented":      {text: "[\n" + replace(indented, "}\n{", "},\n{") + "]"},
		"commas":        {text: first + ",\n" + second},
		"wrapped":       {text: `{"tags":[{"a":1}],"data":[` + first + "," + second + `],"next":null}`, note: `"data"`},
		"other types":   {text: replace(lines, `"7"`, "7", `"8"`, "8.0", "12", `"12"`, "4500", "4500.0")},
		"key spelling":  {text: replace(lines, `"name"`, `"Name"`, `"email"`, `"e_mail"`)},
		"extra fields":  {text: replace(lines, "{", `{"_id":{"$oid":"f0"},"kin":[{"email":""}],`), note: `"_id" "kin"`},
		"mongo numbers": {text: replace(lines, "12", `{"$numberLong":"12"}`, `"id":"7"`, `"_id":{"$oid":"7"}`)},
	} {
		for storage, text := range map[string]string{
			"LF":           c.text,
			"CRLF and BOM": "\uFEFF" + replace(c.text, "\n", "\r\n"),
			"CRCRLF":       replace(c.text, "\n", "\r\r\n"),
			"CR":           replace(c.text, "\n", "\r"),
			"gzip":         gzipped(c.text),
			"UTF-16 BOM":   encoded(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), c.text),
			"UTF-16BE BOM": gzipped(encoded(unicode.UTF16(unicode.BigEndian, unicode.UseBOM), c.text)),
			"utf-16le":     encoded(unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), c.text),
			"windows-1252": encoded(charmap.Windows1252, replace(c.text, "\uFEFF", "")),
		} {
			options := c.options
			if strings.HasSuffix(storage, "BOM") {
				options.Encoding = "koi8-r" // the mark overrides it
			} else if strings.Contains(storage, "-") {
				options.Encoding = storage
			}
			got := readText(t, text, options)
			want := min(len(c.note), 1)
			if !sameUsers(got.users, plainUsers) || !strings.Contains(got.said, c.note) ||
				strings.Count(got.said, "\n") != want {
				t.Errorf("%s, %s: %+v", name, storage, got)
			}
		}
	}
}

func TestNothingIsMisreadSilently(t *testing.T) {
	const good = "g,n,e,1\n"
	ascii := titles + strings.Repeat("g,"+strings.Repeat("n", 1000)+",e,1\n", 2000)

	for name, c := range map[string]struct {
		text  string
		users int
		said  string
	}{
		"open quote":             {titles + "a,\"n,e,1\n" + good + good, 2, "rejected 2: a quote"},
		"open, then quoted":      {titles + "a,\"n,e,1\n" + good + "b,\"x, y\",e,1\n", 2, "rejected 2: a quote"},
		"open beyond the limit":  {replace(ascii, titles, titles+"a,\"n,e,1\n"), 2000, "rejected 2: a quote"},
		"quotes that pair up":    {titles + "a,\"n,e,1\n" + good + "b,n\",e,1\n", 1, "lines 2-4"},
		"pair, other columns":    {titles + "a,\"n,e,1\n" + good + "b,n,e\",1\n", 2, "rejected 2: a quote"},
		"unquoted comma":         {titles + "a,x, y,e,1\n" + good, 1, "rejected 2: expected 4 values, found 5"},
		"fraction":               {titles + "a,n,e,3.5\n", 0, `"3.5"`},
		"thousands":              {titles + "a,n,e,1.000\n", 0, "--decimal"},
		"rounded":                {titles + "a,n,e,1.23457E+11\nb,n,e,9007199254740992.0", 0, "rounded"},
		"totals":                 {"Name,Email,Group\nn,e,1\nn,e,2\nTotal,,3\n", 2, "rejected 4: this is a row of totals"},
		"totals in an export":    {titles + good + "Total,,,1\n", 2, "row of totals"},
		"no ids":                 {"name,email,group\nn,e,1\n", 1, "has no id"},
		"two candidates":         {"name,E-Mail,Email,group\nn,a,b,1\n", 0, "--map email="},
		"unknown titles":         {"id;Nom;email;group\n", 0, `lacks ["name"]`},
		"untitled column":        {"id,name,email,group,\na,n,e,1,x\n", 1, "without a title"},
		"database escapes":       {"name\temail\tgroup\n\\N\te\t1\n", 1, "backslashes"},
		"escapes in CSV":         {titles + "a,n,\\N,1\n", 1, "backslashes"},
		"minus sign":             {titles + "a,n,e,\u22123.5\nb,n,e,\u22123\n", 1, `"-3.5"`},
		"NULL":                   {titles + "a,n,NULL,1\n", 1, "NULL is kept"},
		"float as id":            {titles + "17.0,n,e,1\n", 1, `"17.0" is kept`},
		"shifted first row":      {"group,name,email,city\n1,x,y,e,\n", 1, "more values than the header"},
		"shifted later row":      {"group,name,email,city\n1,n,e,\n1,x,y,e,\n", 1, "rejected 3: expected 4 values"},
		"ambiguous later header": {titles + good + "name,E-Mail,Email,group\nn,a,b,1\n", 1, "error: line 3: both"},
		"empty":                  {"", 0, "no users"},
		"cut gzip":               {gzipped(plainCSV)[:len(gzipped(plainCSV))-4], 2, "error: decompress gzip"},
		"cut array":              {"[\n" + first + ",\n" + second[:20], 1, "error: line 3: malformed JSON"},
		"unclosed array":         {"[" + first, 1, "error: line 1: malformed JSON"},
		"cut first line":         {`{"id":` + "\n" + first + "\n", 1, "rejected 1"},
		"comment":                {"// staff\n" + first + "\n", 1, "rejected 1"},
		"deep":                   {`{"name":` + strings.Repeat("[", 20000) + "\n" + first, 1, "rejected 1"},
		"long row":               {titles + strings.Repeat("a", 2*codec.MaxRecord) + "\n" + good, 1, "rejected 2: expected at most"},
		"endless empty lines":    {first + strings.Repeat("\n", 2+maxEmptyLines) + second, 1, "error: the file has more than"},
		"old workbook":           {"\xd0\xcf\x11\xe0\xa1\xb1", 0, ".xlsx"},
	} {
		if got := readText(t, c.text, Options{}); len(got.users) != c.users || !strings.Contains(got.said, c.said) {
			t.Errorf("%s: %d users, %s", name, len(got.users), got.said)
		}
	}
}

func TestNoEncodingIsGuessed(t *testing.T) {
	ascii := strings.Repeat("g,"+strings.Repeat("n", 1000)+",e,1\n", 100)
	line := `{"name":"` + strings.Repeat("n", 1000) + `","group":1}`
	utf16 := unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)

	for name, c := range map[string]struct {
		text, encoding string
		users          int
		said           string
	}{
		"Czech":           {encoded(charmap.Windows1250, titles+"a,Al,e,1\nb,Jiří,e,1\n"), "", 0, "line 3"},
		"named UTF-8":     {titles + "a,\xe9,e,1\n", "utf-8", 0, "line 2"},
		"after a mark":    {"\uFEFF" + titles + "a,\xe9,e,1\n", "", 0, "line 2"},
		"in a title":      {"id,name,email,group,Stra\xdfe\ra,n,e,1,x\r", "", 0, "line 1"},
		"valid by chance": {titles + "a,\xc2\xac\xce\xb0,e,1\nb,\xcd\xf5\xb7\xbc,e,1\n", "", 0, "line 3"}, // GBK
		"late row":        {titles + ascii + "a,Bj\xf6rn,e,1\n" + ascii, "", 100, "line 102"},
		"late line":       {strings.Repeat(line+"\n", 100) + "{\"name\":\"\xf6\"}\n" + line, "", 100, "line 101"},
		"late element":    {"[" + strings.Repeat(line+",\n", 100) + "{\n\"name\":\"\xf6\"}]", "", 100, "line 102"},
		"UTF-16 table":    {encoded(utf16, "\n"+titles+"a,n,e,1\n"), "", 0, "line 1"},
		"UTF-16 JSON":     {encoded(utf16, second), "", 0, "line 1"},
		"after U+FFFD":    {titles + "a,\uFFFD,e,1\nb,\xe9,e,1\n", "", 0, "line 3"},
	} {
		got := readText(t, c.text, Options{Encoding: c.encoding})
		if len(got.users) != c.users || !strings.Contains(got.said, "error: "+c.said) || !strings.Contains(got.said, "--encoding") {
			t.Errorf("%s: %d users, %s", name, len(got.users), got.said)
		}
	}

	if got := readText(t, encoded(utf16, "\uFEFF"+titles+"a,Ren\uFFFD,e,1\n"), Options{}); len(got.users) != 1 {
		t.Errorf("valid UTF-16: %s", got.said)
	}
	for shift := range 3 { // the sample ends inside a character
		text := titles + strings.Repeat("\n", shift) + strings.Repeat("a,"+strings.Repeat("\uFFFD", 1000)+",e,1\n", 30)
		if got := readText(t, text, Options{}); len(got.users) != 30 {
			t.Errorf("valid UTF-8: %s", got.said)
		}
	}
}

func TestValuesAreKept(t *testing.T) {
	for cell, want := range map[string]string{
		`Ann "Nan" Ode`:   `Ann "Nan" Ode`,
		`"Nan" Ode`:       `"Nan" Ode`,
		`'t Hart`:         `'t Hart`,
		`'=1+1`:           `'=1+1`,
		`" a "`:           " a ",
		"\x00a\x00a\x00a": "\x00a\x00a\x00a",
		`a `:              "a ",
		"\"a\r\nb\"":      "a\r\nb",
	} {
		if got := readText(t, titles+"a,"+cell+",e,1\n", Options{}); len(got.users) != 1 || got.users[0].Name != want {
			t.Errorf("%q: %+v", cell, got)
		}
	}

	text := encoded(japanese.ShiftJIS, titles+"a,表示,e,1\n")
	if got := readText(t, text, Options{Encoding: "shift_jis"}); len(got.users) != 1 || got.users[0].Name != "表示" {
		t.Errorf("with an encoding: %+v", got)
	}
}

func TestLineNumbers(t *testing.T) {
	for text, want := range map[string][]int{
		"title\n\n" + titles + "a,\"x\ny\",e,1\n\nb,n,e,1": {4, 7},
		"\n" + first + "\n\n" + second:                     {2, 4},
		"[\n\n" + first + ",\n\n" + second + "]":           {3, 5},
		"[" + first + "," + second + "]":                   {1, 2},
	} {
		if got := readText(t, text, Options{}); !slices.Equal(got.lines, want) {
			t.Errorf("%q: %+v", text, got)
		}
	}
}

// The expected ids are those that an earlier release (commit ad09b6c) derives for the same lines.
func TestFormerIDsStayTheSame(t *testing.T) {
	for text, want := range map[string]string{
		"\uFEFFgroup,name,email\r\n\r\n+07,\" é\r\n\"\"\", e \r\n":    "9f6edfdc-827e-88a1-bc5f-da958ac9cc2b",
		"\n" + ` { "name":"\u00e9", "group":7,"email":"e" }` + "\r\n": "78ad51e7-5893-842d-88b8-022f056c5adf",
		"group,id,name,email\n\n7,,\" é\r\n\"\"\", e \n":              "9f6edfdc-827e-88a1-bc5f-da958ac9cc2b",
	} {
		if got := readText(t, text, Options{}); len(got.users) != 1 || got.formerID != want {
			t.Errorf("%q: %+v", text, got)
		}
	}
}

func TestEndlessInputIsRefused(t *testing.T) {
	slow.Repetition(t, "it decompresses three inputs up to the limit on a gap between users")
	for _, c := range []struct{ start, filler string }{{titles, "a"}, {`[{"name":"`, "a"}, {"", strings.Repeat(" ", 999) + "\n"}} {
		member := []byte(gzipped(strings.Repeat(c.filler, 1<<20/len(c.filler))))
		parts := []io.Reader{strings.NewReader(gzipped(c.start))}
		for range 1 << 10 {
			parts = append(parts, bytes.NewReader(member))
		}

		if got := readAll(t, io.MultiReader(parts...), Options{}); !strings.Contains(got.said, codec.ErrGap.Error()) {
			t.Errorf("%q: %+v", c.start, got)
		}
	}
}

func TestLineCutByAnErrorIsNotAUser(t *testing.T) {
	for _, text := range []string{plainCSV[:len(plainCSV)-2], first + "\n" + second} {
		in := io.MultiReader(strings.NewReader(text), iotest.ErrReader(errors.New("unplugged")))
		if got := readAll(t, in, Options{}); len(got.users) != 1 || got.said != "error: unplugged" {
			t.Errorf("%+v", got)
		}
	}
}

// Each kind of note is printed only once. A padded email needs its own kind, because it hides its user from lookups by
// email, and an earlier note about a padded name must not suppress it.
func TestAPaddedEmailGetsItsOwnNote(t *testing.T) {
	for _, text := range []string{
		"id,name,email,group\na,\" A \",a@x,1\nb,B,\"b@x \",1\n",
		`{"id":"a","name":" A ","email":"a@x","group":1}` + "\n" + `{"id":"b","name":"B","email":"b@x ","group":1}`,
	} {
		if got := readText(t, text, Options{}).said; !strings.Contains(got, `the email "b@x "`) {
			t.Errorf("%q: got the notes %s", text, got)
		}
	}
}
