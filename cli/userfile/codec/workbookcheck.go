package codec

import (
	"archive/zip"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"
)

// Limits of a workbook. A part is one file in the workbook's zip archive.
const (
	maxZipped   = 256 << 20
	maxUnzipped = 1 << 30
	// maxInMemory limits the total bytes of the parts that excelize keeps in memory. Those are all parts except large
	// sheets and a large table of shared strings.
	maxInMemory      = 32 << 20
	maxSheetInMemory = 1 << 20
	maxRow           = 4 << 20 // bytes of XML in one row or one shared string
	maxDepth         = 100     // levels of nested XML elements
	maxStrings       = 8 << 20 // number of shared strings; excelize keeps an offset in memory for each
	maxElements      = 500_000 // number of XML elements in the parts that excelize decodes as a whole
)

// tally counts what checkPart has seen in a workbook.
type tally struct {
	elements   int
	strings    int
	usedString int // one more than the highest shared string index that a cell refers to
}

// checkArchive verifies that excelize can read a workbook completely and in bounded memory. Without this check,
// excelize would treat a syntax error as the end of a sheet, treat a missing shared string as an empty cell, and read
// rows of any size.
func checkArchive(archive *zip.Reader) error {
	// The declared sizes can be trusted, because archive/zip fails when a file unpacks to more than it declares.
	var unzipped, inMemory uint64
	isWorkbook := false
	for _, part := range archive.File {
		size := min(part.UncompressedSize64, maxUnzipped+1)
		unzipped += size
		if size <= maxSheetInMemory || !isStreamed(part.Name) {
			inMemory += size
		}
		isWorkbook = isWorkbook || strings.HasPrefix(path.Base(part.Name), "workbook") && path.Ext(part.Name) == ".xml"
	}

	switch {
	case !isWorkbook:
		return errors.New("the file is a zip archive but not an .xlsx workbook; unpack it, or save it as .xlsx or CSV")
	case unzipped > maxUnzipped:
		return fmt.Errorf("the workbook unpacks to more than %d bytes; save it as CSV", maxUnzipped)
	case inMemory > maxInMemory:
		return fmt.Errorf("the workbook has more than %d bytes of non-cell data; save it as CSV", maxInMemory)
	}

	var seen tally
	for _, part := range archive.File {
		if err := checkPart(part, isStreamed(part.Name), &seen); err != nil {
			return fmt.Errorf("the workbook's internal file %.60q is not accepted: %w", part.Name, err)
		}
	}
	if seen.usedString > seen.strings {
		return errors.New("the workbook is corrupt: a cell refers to a missing string in its table of texts")
	}

	return nil
}

// isStreamed reports whether excelize reads the named file of the archive piece by piece when the file is large.
func isStreamed(name string) bool {
	name = strings.ToLower(name)
	return strings.HasPrefix(name, "xl/worksheets/sheet") || name == "xl/sharedstrings.xml"
}

// checkPart verifies that one file of a workbook's archive is within the limits and, if it holds cells or shared
// strings, is well-formed XML.
func checkPart(part *zip.File, streamed bool, seen *tally) error {
	isSheet := streamed || strings.HasPrefix(part.Name, "xl/worksheets/") && path.Ext(part.Name) == ".xml"

	content, err := part.Open()
	if err != nil {
		return err
	}
	defer content.Close()

	limited := &io.LimitedReader{R: content, N: maxInMemory + 1}
	if streamed {
		limited.N = maxRow
	}
	decoder := newXMLDecoder(limited)

	depth, rows := 0, 0
	isShared := false // whether the current cell refers to a shared string
	element := ""
	for {
		token, err := decoder.Token()
		switch {
		case limited.N == 0:
			return fmt.Errorf("a row is larger than %d bytes", maxRow)
		// A file that holds no cells, such as an image, need not be XML. If excelize needs such a file, it reports the
		// error itself.
		case err == io.EOF || err != nil && !isSheet:
			return nil
		case err != nil:
			return err
		case rows > MaxSheetRows:
			return fmt.Errorf("a sheet can have at most %d rows", MaxSheetRows)
		case depth > maxDepth || seen.elements > maxElements || seen.strings > maxStrings:
			return errors.New("too many or too deeply nested XML elements; save the workbook as CSV")
		}

		switch token := token.(type) {
		case xml.StartElement:
			depth++
			element = token.Name.Local
			if !streamed {
				seen.elements++
			}

			switch element {
			case "row":
				rows++
			case "si":
				seen.strings++
			case "c":
				isShared = hasAttribute(token, "t", "s")
			}
		case xml.CharData:
			if isShared && element == "v" {
				index, err := strconv.ParseUint(strings.TrimSpace(string(token)), 10, 31)
				if err != nil {
					return errors.New("a cell is corrupt: its index into the workbook's strings is invalid")
				}
				seen.usedString = max(seen.usedString, int(index)+1)
			}
		case xml.EndElement:
			depth--
			element = ""
			if streamed && depth <= 2 && (token.Name.Local == "row" || token.Name.Local == "si" && depth == 1) {
				limited.N = maxRow
			}
		}
	}
}

func hasAttribute(element xml.StartElement, name, value string) bool {
	for _, attribute := range element.Attr {
		if attribute.Name.Local == name {
			return attribute.Value == value
		}
	}
	return false
}
