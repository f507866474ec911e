package userfile

import (
	"archive/zip"
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"

	"tandem/wire/api"
)

// typedWorkbook returns a workbook as a person would make it, with a copy of its table on each of the given sheets.
func typedWorkbook(t *testing.T, sheets ...string) string {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}

	file := excelize.NewFile()
	padded, err := file.NewStyle(&excelize.Style{CustomNumFmt: new("00000")})
	must(err)
	thousands, err := file.NewStyle(&excelize.Style{NumFmt: 3})
	must(err)

	for _, sheet := range sheets {
		_, err = file.NewSheet(sheet)
		must(err)
		must(file.SetSheetRow(sheet, "A1", &[]any{"Staff"}))
		must(file.SetSheetRow(sheet, "B3", &[]any{"ID", "Name", "E-mail", "Group"}))
		must(file.SetSheetRow(sheet, "B4", &[]any{42, sheet, "e", 4500}))
		must(file.SetSheetRow(sheet, "B6", &[]any{43, "n", "e", 2.5}))
		must(file.SetCellStyle(sheet, "B4", "B6", padded))
		must(file.SetCellStyle(sheet, "E4", "E6", thousands))
	}

	out, err := file.WriteToBuffer()
	must(err)
	return out.String()
}

// edited returns a copy of a workbook with the first occurrence of old replaced in part, a file of its zip archive.
func edited(t *testing.T, book, part, old, replacement string) string {
	t.Helper()
	in, err := zip.NewReader(strings.NewReader(book), int64(len(book)))
	if err != nil {
		t.Fatal(err)
	}

	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for _, file := range in.File {
		from, _ := file.Open()
		content, _ := io.ReadAll(from)
		if strings.HasSuffix(file.Name, part) {
			content = bytes.Replace(content, []byte(old), []byte(replacement), 1)
		}
		to, _ := archive.Create(file.Name)
		_, _ = to.Write(content)
	}
	_ = archive.Close()

	return out.String()
}

func TestLaterHeaderInASheetApplies(t *testing.T) {
	file := excelize.NewFile()
	for cell, row := range map[string][]any{
		"A1": {"id", "name", "email", "group"},
		"A2": {"a", "n", "e", 1},
		"A3": {"id", "email", "name", "group"},
		"A4": {"b", "e", "n", 2},
	} {
		if err := file.SetSheetRow("Sheet1", cell, &row); err != nil {
			t.Fatal(err)
		}
	}
	book, err := file.WriteToBuffer()
	if err != nil {
		t.Fatal(err)
	}

	want := []api.User{{ID: "a", Name: "n", Email: "e", Group: 1}, {ID: "b", Name: "n", Email: "e", Group: 2}}
	if got := readAll(t, book, Options{}); !sameUsers(got.users, want) {
		t.Errorf("%+v", got)
	}
}

func TestWorkbookIsReadAsDisplayed(t *testing.T) {
	got := readText(t, typedWorkbook(t, "North"), Options{})
	want := []api.User{{ID: "00042", Name: "North", Email: "e", Group: 4500}}
	if !sameUsers(got.users, want) || !strings.Contains(got.said, `rejected 6: group: expected a 64-bit integer, found "2.5"`) {
		t.Errorf("%+v", got)
	}
}

func TestSheetMustBeChosenAmongSeveral(t *testing.T) {
	book := typedWorkbook(t, "North", "South")
	if got := readText(t, book, Options{}); len(got.users) > 0 || !strings.Contains(got.said, "--sheet") {
		t.Errorf("%+v", got)
	}
	if got := readText(t, book, Options{Sheet: "South"}); len(got.users) != 1 || got.users[0].Name != "South" {
		t.Errorf("%+v", got)
	}
}

func TestCorruptOrOversizedWorkbookIsRefused(t *testing.T) {
	book := typedWorkbook(t, "North")

	var bomb bytes.Buffer
	archive := zip.NewWriter(&bomb)
	_, _ = archive.CreateRaw(&zip.FileHeader{Name: "xl/workbook.xml", UncompressedSize64: 1 << 40})
	_ = archive.Close()

	for said, text := range map[string]string{
		"not a valid zip": book[:len(book)/2],
		"unpacks to more": bomb.String(),
		"syntax error":    edited(t, book, "sheet2.xml", `<row r="6"`, `<<row r="6"`),
		"missing string":  edited(t, book, "sheet2.xml", `t="s"><v>`, `t="s"><v>99`),
		"a row is larger": edited(t, book, "sharedStrings.xml", "North", strings.Repeat("a", 5<<20)),
		"too deeply":      edited(t, book, "styles.xml", "<fonts", strings.Repeat("<a>", 200)+"<fonts"),
	} {
		if got := readText(t, text, Options{}); len(got.users) > 0 || !strings.Contains(got.said, said) {
			t.Errorf("%s: %+v", said, got)
		}
	}
}

func TestPartsMayDeclareAnotherEncoding(t *testing.T) {
	book := typedWorkbook(t, "North")

	for _, part := range []string{"workbook.xml.rels", "sheet2.xml", "sharedStrings.xml"} {
		if got := readText(t, edited(t, book, part, "UTF-8", "ISO-8859-1"), Options{}); len(got.users) != 1 {
			t.Errorf("%s: %+v", part, got)
		}
	}

	deep := edited(t, book, "styles.xml", "<fonts", strings.Repeat("<a>", 200)+"<fonts")
	got := readText(t, edited(t, deep, "styles.xml", "UTF-8", "ISO-8859-1"), Options{})
	if !strings.Contains(got.said, "too deeply") {
		t.Errorf("the limits do not apply: %+v", got)
	}
}

// datedWorkbook returns a workbook of one user, whose cell in the column title has a number of days in a style.
func datedWorkbook(title string, days float64, style excelize.Style) string {
	book := excelize.NewFile()
	_ = book.SetSheetRow("Sheet1", "A1", &[]any{"name", "email", "group", title})
	_ = book.SetSheetRow("Sheet1", "A2", &[]any{"n", "e", 1, days})
	id, _ := book.NewStyle(&style)
	_ = book.SetCellStyle("Sheet1", "D2", "D2", id)
	file, _ := book.WriteToBuffer()

	return file.String()
}

func TestADateKeepsItsCentury(t *testing.T) {
	const day = 11418 // 5 April 1931

	for _, c := range []struct {
		days  float64
		style excelize.Style
		want  string
	}{
		{day, excelize.Style{NumFmt: 14}, "1931-04-05"},
		{day + 36525, excelize.Style{NumFmt: 14}, "2031-04-05"},
		{day, excelize.Style{NumFmt: 15}, "1931-04-05"},
		{day, excelize.Style{NumFmt: 17}, "1931-04-05"},
		{day + 0.5, excelize.Style{NumFmt: 22}, "1931-04-05 12:00:00"},
		{day, excelize.Style{CustomNumFmt: new(`DD\.MM\.YY`)}, "1931-04-05"},
		{day, excelize.Style{CustomNumFmt: new("dd/mm/yyyy")}, "05/04/1931"},
		{3, excelize.Style{CustomNumFmt: new(`[Yellow]0 "days"\y`)}, "3 daysy"},
	} {
		got := transcript(t, datedWorkbook("day", c.days, c.style), Options{Attributes: true})
		if !strings.Contains(got, `{"day":"`+c.want+`"}`) {
			t.Errorf("want %s in %s", c.want, got)
		}
	}
}

// Otherwise, importing a file again would create its users a second time.
func TestIDsFollowADateAsItIsDisplayed(t *testing.T) {
	for _, title := range []string{"id", "day"} {
		options := Options{Attributes: true}
		got := readText(t, datedWorkbook(title, 11418, excelize.Style{NumFmt: 14}), options)
		want := readText(t, "name,email,group,"+title+"\nn,e,1,04-05-31\n", options)
		if len(got.users) != 1 || got.users[0].ID != want.users[0].ID {
			t.Errorf("%s: got %+v, want the id of %+v", title, got, want)
		}
	}
}
