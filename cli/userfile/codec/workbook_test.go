package codec

import "testing"

func TestCellsHaveOnlyNecessaryEscapes(t *testing.T) {
	for value, want := range map[string]string{
		"max_xu _x12_ _X0041_ _x0041": "max_xu _x12_ _X0041_ _x0041",
		"a\tb\n\x00\uffff":            "a\tb\n_x0000__xFFFF_",
		"_x00e9_":                     "_x005F_x00e9_",
		"_x0041_x0042_":               "_x005F_x0041_x005F_x0042_",
		"_x0041\r":                    "_x005F_x0041_x000D_",
	} {
		if got := string(escapeCell(value)); got != want {
			t.Errorf("%q became %q, want %q", value, got, want)
		}
	}
}
