package codec

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"
)

// SheetRow is a row of a sheet, without trailing empty cells.
type SheetRow struct {
	Number   int
	Shown    []string // as a spreadsheet displays the cells, such as 00123 for a number with the format 00000
	Values   []string // the cells without their number formats; at least as many as Shown
	IsNumber []bool   // for each of Values, whether its cell is numeric; it is then valid JSON

	LacksCentury []bool // for each of Shown, whether its format shows a year with two digits
}

// storedRow is a row in the XML of a sheet. excelize tells a cell's type only after loading the whole sheet.
type storedRow struct {
	Number int `xml:"r,attr"`
	Cells  []struct {
		Name  string `xml:"r,attr"`
		Type  string `xml:"t,attr"`
		Style string `xml:"s,attr"`
		Value string `xml:"v"`
	} `xml:"c"`
}

// SheetRows returns a function that returns each row of a sheet, and then io.EOF.
func SheetRows(book Workbook, sheet string) (func() (SheetRow, error), error) {
	shown, err := book.file.Rows(sheet)
	if err != nil {
		return nil, err
	}
	part, err := book.archive.Open(book.parts[strings.ToLower(sheet)])
	if err != nil {
		return nil, fmt.Errorf("cannot find the cells of the sheet %q: %w", sheet, err)
	}

	decoder, number := newXMLDecoder(part), 0
	var stored storedRow // it is ahead of number where the XML omits empty rows

	return func() (row SheetRow, err error) {
		if !shown.Next() {
			return row, cmp.Or(shown.Error(), io.EOF)
		}
		number++

		row.Shown, err = shown.Columns()
		for err == nil && stored.Number < number {
			var token xml.Token
			token, err = decoder.Token()
			if err == io.EOF {
				err = io.ErrUnexpectedEOF // the sheet must not seem to have ended
			}
			if start, _ := token.(xml.StartElement); start.Name.Local == "row" {
				stored = storedRow{Number: number}
				err = decoder.DecodeElement(&stored, &start)
			}
		}

		row.Number = number
		row.Values, row.IsNumber = slices.Clone(row.Shown), make([]bool, len(row.Shown))
		row.LacksCentury = make([]bool, len(row.Shown))
		if stored.Number == number {
			addStored(&row, stored, book.shortYears)
		}
		return row, err
	}, nil
}

// addStored gives a row the stored values of its numbers and dates.
func addStored(row *SheetRow, stored storedRow, shortYears []bool) {
	column := 0 // counted from 1

	for _, cell := range stored.Cells {
		column++
		if named, _, err := excelize.CellNameToCoordinates(cell.Name); err == nil {
			column = named
		}
		isNumeric := cmp.Or(cell.Type, "n") == "n"
		if cell.Value == "" || (!isNumeric && cell.Type != "d") {
			continue
		}

		for len(row.Values) < column { // a format can hide a number
			row.Values, row.IsNumber = append(row.Values, ""), append(row.IsNumber, false)
		}
		value := jsontext.Value(cell.Value)
		row.Values[column-1], row.IsNumber[column-1] = cell.Value, isNumeric && value.Kind() == '0' && value.IsValid()

		style, _ := strconv.ParseUint(cell.Style, 10, 31) // without one, a cell has the first
		if column <= len(row.Shown) && int(style) < len(shortYears) {
			row.LacksCentury[column-1] = shortYears[style]
		}
	}
}
