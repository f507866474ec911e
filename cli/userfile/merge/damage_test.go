package merge

import (
	"strings"
	"testing"

	"tandem/wire/api"
)

func TestDamageIsToldFromEdits(t *testing.T) {
	if Accident(Change{}, api.User{Group: 1}, api.User{Group: 1234567890123450}) == "" {
		t.Error("a group that was cut to 15 digits passes")
	}

	for want, changes := range map[string][]string{
		"encoding": {"Müller>M√ºller", "Müller>M├╝ller jr.", "Müller>M眉ller", "Müller>Mﾃｼller", "Ян>РЇРЅ", "Ян>??",
			"Michał>MichaĹ‚", "Kovač>Kovaè", "Ádám>Ã\u0081dÃ¡m", "李>æ\uFFFDŽ", "你好>浣犲ソ"},
		"number": {"007>7", "+4670123>4670123", "1.50>1.5", "1,50>1,5", "1,200>1200", "12e3>1.20E+04", "(12)>-12", "5%>5.00%",
			"123456789012>1.23457E+11", "1234567890123456>1234567890123450", "0.12345678901234>0.123456789"},
		"line ends":   {"a\r\nb>a\nb", "a\rb>a\nb", "a\nb>a\r\nb", "a\x01b>ab"},
		"error value": {"a>#N/A", "a>#NAME?", ">#DIV/0!", "a>#BEZUG!", "a>Err:502"},
		"converted": {"true>TRUE", "3 PM>03:00:00 PM",
			"=1+1>2", "1/2>01/02/26", "SEPT2>2-Sep", "2020-03-04>3/4/2020", "9:30>09:30:00 AM"},
		"": {"Müller>Mueller", "Müller>Möller", "Müller>MÜLLER", "René>Renè", "Ян>Яна", "Иван>Пётр", "李伟>王伟", "Zoë>Zoë?",
			"Zoë>", "MÃ¼ller>Müller", "7>007", "007>008", "19>20", "1>-1", "1>10", "9007199254740993>9007199254740992",
			"a\nb>a b", "a >a", "a>#1", "=1+1>Al", "Mark2>Marco2", "May>June", "2020-03-04>2020-03-05"},
	} {
		for _, change := range changes {
			stored, cell, _ := strings.Cut(change, ">")
			got := Accident(Change{}, api.User{Name: stored}, api.User{Name: cell})
			if !strings.Contains(got, want) || (want == "" && got != "") {
				t.Errorf("%q: got %q, want %q", change, got, want)
			}
		}
	}
}
