package codec

import (
	"regexp"

	"github.com/xuri/excelize/v2"
)

var (
	// formatLiteral matches what is no placeholder in a number format: text, padding, colours and locales.
	formatLiteral = regexp.MustCompile(`"[^"]*"|[\\_*].|\[[^\]]*\]`)
	shortYear     = regexp.MustCompile(`(?i)(^|[^y])yy?($|[^y])`)
)

// shortYearStyles reports for each cell style whether excelize shows a date in it without its century.
func shortYearStyles(file *excelize.File) (byStyle []bool) {
	if file.Styles == nil || file.Styles.CellXfs == nil {
		return nil
	}

	// Of the built-in formats, 14 and 22 are the defaults, which a spreadsheet shows in the way of its reader's country.
	byFormat := map[int]bool{14: true, 15: true, 17: true, 22: true}
	if custom := file.Styles.NumFmts; custom != nil {
		for _, format := range custom.NumFmt {
			byFormat[format.NumFmtID] = shortYear.MatchString(formatLiteral.ReplaceAllString(format.FormatCode, " "))
		}
	}

	for _, style := range file.Styles.CellXfs.Xf {
		byStyle = append(byStyle, style.NumFmtID != nil && byFormat[*style.NumFmtID])
	}

	return byStyle
}
