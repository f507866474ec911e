package userfile

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"

	"tandem/cli/userfile/merge"
	"tandem/wire/api"
)

func TestUsersAboveASortedHeaderAreRead(t *testing.T) {
	user := api.User{ID: "a", Name: "two\nlines", Group: 1}
	row, added := append(merge.Cells(user), merge.BaseOf(user)), []string{"b", "n", "e", "1", "", ""}
	header := exportTitles(Form{Attributes: true, Editable: true})

	for _, c := range []struct {
		rows  [][]string
		users int
		said  string
	}{
		{[][]string{row, row, header, row}, 3, "from line 1 on"},
		{[][]string{{"Staff", "", "", "2024"}, added, row, header}, 2, "from line 2 on"},
		{[][]string{row[:4], header[:4], row[:4]}, 2, "from line 1 on"},
		{append(slices.Repeat([][]string{row}, maxTitleRows+1), header), 0, "move it back to the top"},
		{[][]string{{"id", "Al", "meta.base"}, {"a", "name", row[5]}}, 0, `the title "name" is in this row`},
	} {
		var book bytes.Buffer
		text, _ := encodeDelimited(nil, Form{Raw: true}, c.rows)
		if err := writeWorkbook(&workbook{out: &book}, c.rows, true, true); err != nil {
			t.Fatal(err)
		}

		for _, file := range []string{string(text), book.String()} {
			if got := readText(t, file, Options{}); len(got.users) != c.users || !strings.Contains(got.said, c.said) {
				t.Errorf("got %+v, want %d users and %q", got, c.users, c.said)
			}
		}
	}
}

func TestEditableSheetHasANumberBelowItsHeader(t *testing.T) {
	users := []api.User{{ID: "a", Group: -7}, {ID: "b", Group: 1 << 60}}
	file := export(t, Form{Format: XLSX, Editable: true}, users)
	book, err := excelize.OpenReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}

	for cell, isText := range map[string]bool{"D1": true, "D2": false, "D3": true} {
		if kind, _ := book.GetCellType("Users", cell); (kind == excelize.CellTypeInlineString) != isText {
			t.Errorf("%s has the type %v", cell, kind)
		}
	}
	if got := readText(t, string(file), Options{}); !sameUsers(got.users, users) {
		t.Errorf("%+v", got)
	}
}

func TestExportedSpacesSurviveWithoutQuotes(t *testing.T) {
	user := api.User{ID: "a", Name: "Al ", Group: 1}
	got := readText(t, "id,name,group,meta.base\na,Al ,1,"+merge.BaseOf(user), Options{})
	if !sameUsers(got.users, []api.User{user}) {
		t.Errorf("%+v", got)
	}
}

func TestExportedRowsOnAnotherSheetAreNotSkipped(t *testing.T) {
	user := api.User{ID: "a", Name: "Al", Group: 1}
	book, err := excelize.OpenReader(bytes.NewReader(export(t, Form{Format: XLSX, Editable: true}, []api.User{user})))
	if err != nil {
		t.Fatal(err)
	}

	var file bytes.Buffer
	row := append(merge.Cells(user), merge.BaseOf(user))
	_, err = book.NewSheet("Moved")
	if err = errors.Join(err, book.SetSheetRow("Moved", "A1", &row), book.Write(&file)); err != nil {
		t.Fatal(err)
	}

	if got := readText(t, file.String(), Options{}); len(got.users) != 0 || !strings.Contains(got.said, `"Moved": line 1`) {
		t.Errorf("%+v", got)
	}
	if got := readText(t, file.String(), Options{Sheet: "Users"}); len(got.users) != 1 {
		t.Errorf("with --sheet: %+v", got)
	}
}
