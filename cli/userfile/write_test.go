package userfile

import (
	"bytes"
	"encoding/csv"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"tandem/wire/api"
)

// awkwardUsers returns users whose fields consist of text that file formats and spreadsheets treat specially.
func awkwardUsers(seed uint64, n int) []api.User {
	pieces := []string{"=", "+", "-", "@", "'", "'", `"`, ",", ";", "\t", "\n", "\r", "\r\n", " ", "\u00a0", "\x00",
		"\x1b", "\uFEFF", "\uFFFD", "\uFFFF", "\\", "_x0041_", "_x005F", "x000D_", "<&>", "é", "😀", "007", "1E5", "name",
		"email", "Total", "{", "["}
	random := rand.New(rand.NewPCG(seed, 0))
	text := func() (s string) {
		for range random.IntN(5) {
			s += pieces[random.IntN(len(pieces))]
		}
		return s
	}

	users := make([]api.User, n)
	for i := range users {
		id := []string{"00", "-", "13E", "u"}[random.IntN(4)] + strconv.Itoa(i)
		group := []int64{0, -1, 1200, math.MaxInt64, math.MinInt64}[random.IntN(5)]
		users[i] = api.User{ID: id, Name: text(), Email: text(), Group: group}
	}

	return users
}

// export writes users in pages of 100.
func export(t testing.TB, form Form, users []api.User) (file []byte) {
	t.Helper()
	encode := NewEncoder(form, 0)

	for start := 0; start == 0 || start < len(users); start += 100 {
		var page []jsontext.Value
		for _, user := range users[start:min(start+100, len(users))] {
			text, _ := json.Marshal(user)
			page = append(page, text)
		}

		text, _, err := encode(page, start == 0, start+100 >= len(users))
		if err != nil {
			t.Fatal(err)
		}
		file = append(file, text...)
	}

	return file
}

// Testing the Raw form also covers the CSV files of earlier releases, because those wrote the same text as Raw does.
func TestEveryFormIsReadBackExactly(t *testing.T) {
	for _, name := range []string{"a", "a.csv", "a.TSV", "a.xlsx", "a.ndjson.gz", "a.csv.gz", "a.xlsx.gz", JSON} {
		for seed, size := range []int{0, 0, 1, 1, 2, 2, 3, 3, 600, 600} {
			form := FormOf(name, "", seed%2 == 1)
			if name == JSON {
				form.Format = JSON
			}
			users := awkwardUsers(uint64(seed), size)

			got := readAll(t, iotest.OneByteReader(bytes.NewReader(export(t, form, users))), Options{})
			for i, user := range got.users[:min(len(got.users), size)] {
				if !api.SameUser(&user, &users[i]) {
					t.Fatalf("%+v, seed %d: %#v became %#v\n%s", form, seed, users[i], user, got.said)
				}
			}
			if len(got.users) != size || strings.Contains(got.said, "error: ") {
				t.Fatalf("%+v, seed %d: %d of %d users\n%s", form, seed, len(got.users), size, got.said)
			}
		}
	}
}

func TestOnlyRowsWithFormulasAreGuarded(t *testing.T) {
	users := []api.User{{ID: "a", Name: "'t Hart", Group: -1}, {ID: "b", Name: "=1+1", Email: "'e", Group: 2}}

	for raw, want := range map[bool]string{false: "a,'t Hart,,-1\nb,'=1+1,''e,'2\n", true: "a,'t Hart,,-1\nb,=1+1,'e,2\n"} {
		if got := string(export(t, Form{Format: CSV, Raw: raw}, users)); got != titles+want {
			t.Errorf("raw %v: %q", raw, got)
		}
	}
}

func TestNoCellOfAnExportIsAFormula(t *testing.T) {
	rows, err := csv.NewReader(bytes.NewReader(export(t, Form{Format: CSV}, awkwardUsers(1, 1000)))).ReadAll()
	if err != nil || len(rows) != 1001 {
		t.Fatalf("%d rows, %v", len(rows), err)
	}

	for _, row := range rows {
		if slices.ContainsFunc(row[:3], func(s string) bool { return strings.IndexAny(s, "=+-@\t\r ") == 0 }) {
			t.Errorf("%q", row)
		}
	}
}

// A search can return an empty page anywhere.
func TestArrayIsValidWithEmptyPages(t *testing.T) {
	for _, sizes := range [][]int{{0}, {0, 0}, {0, 2}, {2, 0}, {1, 0, 1}} {
		encode, total := NewEncoder(Form{Format: JSON}, 0), 0
		var file []byte
		for i, size := range sizes {
			page, _, _ := encode(slices.Repeat([]jsontext.Value{[]byte("{}")}, size), i == 0, i == len(sizes)-1)
			file, total = append(file, page...), total+size
		}

		var users []api.User
		if err := json.Unmarshal(file, &users); err != nil || len(users) != total {
			t.Errorf("pages of %v: %q, %v", sizes, file, err)
		}
	}
}
