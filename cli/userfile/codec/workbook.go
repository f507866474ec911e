package codec

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/xuri/excelize/v2"
)

// Workbook is an open file.
type Workbook struct {
	Sheets []string // names of the visible sheets

	file       *excelize.File
	archive    *zip.Reader
	parts      map[string]string // the file that has a sheet's cells, by the sheet's name in lower case
	shortYears []bool            // the result of shortYearStyles
}

// OpenWorkbook opens a workbook. The index of a zip archive is at its end, so OpenWorkbook first copies the input to
// the directory dir, which it creates. The caller removes that directory.
func OpenWorkbook(in io.Reader, dir string) (Workbook, error) {
	path := filepath.Join(dir, "workbook.xlsx")
	if err := copyToFile(in, path); err != nil {
		return Workbook{}, err
	}
	archive, err := zip.OpenReader(path)
	if err != nil {
		return Workbook{}, fmt.Errorf("cannot open the workbook: %w", err)
	}
	if err := checkArchive(&archive.Reader); err != nil {
		return Workbook{}, err
	}

	file, err := excelize.OpenFile(path,
		excelize.Options{UnzipSizeLimit: maxUnzipped, UnzipXMLSizeLimit: maxSheetInMemory, TmpDir: dir})
	if err != nil {
		return Workbook{}, fmt.Errorf("cannot open the workbook: %w", err)
	}

	linked, err := linkedParts(&archive.Reader)
	if err != nil {
		return Workbook{}, err
	}

	book := Workbook{file: file, archive: &archive.Reader, parts: map[string]string{}, shortYears: shortYearStyles(file)}
	for _, sheet := range file.WorkBook.Sheets.Sheet {
		book.parts[strings.ToLower(sheet.Name)] = linked[sheet.ID]
		if sheet.State == "" || sheet.State == "visible" {
			book.Sheets = append(book.Sheets, sheet.Name)
		}
	}

	return book, nil
}

// copyToFile copies the input to a new file in a new, private directory.
func copyToFile(in io.Reader, path string) error {
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		return err
	}

	file, err := os.Create(path)
	if err != nil {
		return err
	}

	size, err := io.Copy(file, io.LimitReader(in, maxZipped+1))
	if size > maxZipped {
		err = fmt.Errorf("the workbook is larger than %d bytes; save it as CSV", maxZipped)
	}

	return errors.Join(err, file.Close())
}

// maxDays is the number with which a workbook stores the last day of the year 9999.
const maxDays = 2958465

// TimeText returns the text of a cell that has a time. A date is stored as a number of days, and its format may hide
// the clock or leave the order of day and month open.
func TimeText(book Workbook, row SheetRow, column int) string {
	stored := row.Values[column]
	days, err := strconv.ParseFloat(stored, 64)
	if err != nil || days > maxDays || stored == row.Shown[column] {
		return stored
	}

	properties, _ := book.file.GetWorkbookProps() // opening the file has read them
	t, err := excelize.ExcelDateToTime(days, properties.Date1904 != nil && *properties.Date1904)
	if err != nil {
		return stored
	}

	return t.Format("2006-01-02 15:04:05.000")
}

// Excel's limits.
const (
	MaxSheetRows  = 1 << 20
	maxCellLength = 32767 // UTF-16 code units
)

const (
	mainSpace     = `xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main"`
	packageSpace  = "http://schemas.openxmlformats.org/package/2006/"
	relationSpace = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
	typePrefix    = "application/vnd.openxmlformats-officedocument.spreadsheetml."
)

// parts are the files in the archive of a workbook with one sheet. The sheet's file comes last, and its XML is left
// unclosed so that rows can be appended. Cell style 1 has the number format 49, "text", so that a cell also stays text
// when it is edited. Style 2 is also bold, which sets the header apart.
var parts = [...]struct{ name, content string }{
	{"[Content_Types].xml", `<Types xmlns="` + packageSpace + `content-types">` +
		`<Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>` +
		`<Override PartName="/xl/workbook.xml" ContentType="` + typePrefix + `sheet.main+xml"/>` +
		`<Override PartName="/xl/styles.xml" ContentType="` + typePrefix + `styles+xml"/>` +
		`<Override PartName="/xl/worksheets/sheet1.xml" ContentType="` + typePrefix + `worksheet+xml"/></Types>`},
	{"_rels/.rels", `<Relationships xmlns="` + packageSpace + `relationships">` +
		`<Relationship Id="rId1" Type="` + relationSpace + `/officeDocument" Target="xl/workbook.xml"/>` +
		`</Relationships>`},
	{"xl/workbook.xml", `<workbook ` + mainSpace + ` xmlns:r="` + relationSpace + `">` +
		`<bookViews><workbookView/></bookViews><sheets><sheet name="Users" sheetId="1" r:id="rId1"/></sheets></workbook>`},
	{"xl/_rels/workbook.xml.rels", `<Relationships xmlns="` + packageSpace + `relationships">` +
		`<Relationship Id="rId1" Type="` + relationSpace + `/worksheet" Target="worksheets/sheet1.xml"/>` +
		`<Relationship Id="rId2" Type="` + relationSpace + `/styles" Target="styles.xml"/></Relationships>`},
	{"xl/styles.xml", `<styleSheet ` + mainSpace + `>` +
		`<fonts count="2"><font><sz val="11"/><name val="Calibri"/></font>` +
		`<font><b/><sz val="11"/><name val="Calibri"/></font></fonts>` +
		`<fills count="2"><fill><patternFill patternType="none"/></fill>` +
		`<fill><patternFill patternType="gray125"/></fill></fills>` +
		`<borders count="1"><border/></borders><cellStyleXfs count="1"><xf/></cellStyleXfs>` +
		`<cellXfs count="3"><xf xfId="0"/><xf numFmtId="49" xfId="0" applyNumberFormat="1"/>` +
		`<xf numFmtId="49" fontId="1" xfId="0" applyNumberFormat="1" applyFont="1"/></cellXfs>` +
		`<cellStyles count="1"><cellStyle name="Normal" xfId="0" builtinId="0"/></cellStyles></styleSheet>`},
	{"xl/worksheets/sheet1.xml", `<worksheet ` + mainSpace + `>` +
		`<sheetViews><sheetView workbookViewId="0">` +
		`<pane ySplit="1" topLeftCell="A2" activePane="bottomLeft" state="frozen"/></sheetView></sheetViews>` +
		`<cols><col min="1" max="4" width="36" customWidth="1" style="1"/></cols><sheetData>`},
}

// notInXML lists the characters that XML cannot carry, for a character class.
const notInXML = `\x00-\x08\x0b-\x1f\x{fffe}\x{ffff}`

// needsEscape matches where the first character must be written as _xHHHH_ (ST_Xstring in ECMA-376): one that XML
// cannot carry, or the underscore of a text that would be read as such an escape. The closing underscore of that text
// may come from escaping the next character.
var needsEscape = regexp.MustCompile(`[` + notInXML + `]|_x[[:xdigit:]]{4}[_` + notInXML + `]`)

// escapeCell escapes no more than it must, because some readers, such as openpyxl, show the escapes as they are.
func escapeCell(value string) (escaped []byte) {
	for {
		match := needsEscape.FindStringIndex(value)
		if match == nil {
			return append(escaped, value...)
		}

		first, size := utf8.DecodeRuneInString(value[match[0]:])
		escaped = fmt.Appendf(escaped, "%s_x%04X_", value[:match[0]], first)
		value = value[match[0]+size:] // matches can overlap
	}
}

// SheetWriter streams a workbook with one sheet. excelize's writer is not used, because it silently replaces
// control characters and truncates long values.
type SheetWriter struct {
	archive *zip.Writer
	sheet   io.Writer
}

// CreateWorkbook starts a workbook.
func CreateWorkbook(out io.Writer) (w SheetWriter, err error) {
	w.archive = zip.NewWriter(out)

	for _, part := range parts {
		w.sheet, err = w.archive.Create(part.name)
		if err != nil {
			return w, err
		}
		if _, err = io.WriteString(w.sheet, xml.Header+part.content); err != nil {
			return w, err
		}
	}

	return w, nil
}

// shortInteger matches the integers that a spreadsheet shows and saves with all their digits.
var shortInteger = regexp.MustCompile(`^-?\d{1,10}$`)

// WriteSheetRow writes a row of up to 26 cells. Row 1 is the header. The cells are text, except for a short integer in
// the column numeric.
func WriteSheetRow(w SheetWriter, number int, values []string, numeric int) error {
	if number > MaxSheetRows {
		return fmt.Errorf("a sheet can have at most %d rows", MaxSheetRows)
	}

	style := 1
	if number == 1 {
		style = 2
	}

	var row bytes.Buffer
	fmt.Fprintf(&row, `<row r="%d">`, number)
	for i, value := range values {
		if len(value) > maxCellLength && len(utf16.Encode([]rune(value))) > maxCellLength {
			return fmt.Errorf("a cell can have at most %d characters", maxCellLength)
		}

		if i == numeric && shortInteger.MatchString(value) {
			fmt.Fprintf(&row, `<c r="%c%d" s="0"><v>%s</v></c>`, 'A'+i, number, value)
			continue
		}

		fmt.Fprintf(&row, `<c r="%c%d" s="%d" t="inlineStr"><is><t xml:space="preserve">`, 'A'+i, number, style)
		_ = xml.EscapeText(&row, escapeCell(value)) // a buffer does not fail
		row.WriteString(`</t></is></c>`)
	}
	row.WriteString(`</row>`)

	_, err := w.sheet.Write(row.Bytes())
	return err
}

// CloseWorkbook completes the workbook.
func CloseWorkbook(w SheetWriter) error {
	if _, err := io.WriteString(w.sheet, `</sheetData></worksheet>`); err != nil {
		return err
	}
	return w.archive.Close()
}
