package cli

import (
	"strings"
	"testing"

	"tandem/cli/internal/command"
)

func TestMalformedLineDoesNotAffectOthers(t *testing.T) {
	t.Parallel()
	const header, last = "name,email,group\r\n", `{"name":"n","email":"e","group":1}`
	for _, c := range []struct{ format, text, rejected string }{
		{"csv", "\uFEFF" + header + "n,e\r\nn,e,007\r\n", `wrong number of fields","user":"n,e"`},
		{"csv", header + "\"ab,e,1\nn,e,+7", `"line":2`},
		{"ndjson", strings.Repeat("1", 1<<20+1) + "\n" + last, "expected at most"},
		{"ndjson", last + "\n7", "fields; expected an object"},
		{"ndjson", last + `,"if_none_match":"*"` + "\n" + last, "expected a JSON object"},
	} {
		code, output, rejected := newRig(t, ample, ample/2).runImport(c.text, "--format", c.format)
		if code != command.Failed || !strings.Contains(output, "\n1 created") || !strings.Contains(rejected, c.rejected) {
			t.Errorf("%.80q: %d %s%.200s", c.text, code, output, rejected)
		}
	}
}

func TestCSVWithoutAHeaderIsRefused(t *testing.T) {
	t.Parallel()
	code, output, _ := newRig(t, ample, ample/2).runImport("a,n,e,1\n", "--format", "csv")
	if code != ExitIncomplete || !strings.Contains(output, "expected a header") || strings.Contains(output, "--first") {
		t.Errorf("%d %s", code, output)
	}
}

func TestAPageOfAListIsNoCompleteImport(t *testing.T) {
	t.Parallel()
	r, text := newRig(t, ample, ample/2), `{"users":[`+ada+`],"total":250}`
	for _, flag := range []string{"--dry-run", "--on-conflict=fail"} {
		code, output, _ := r.runImport(text, flag)
		if code != ExitIncomplete || !strings.Contains(output, "1 of 250 users") || strings.Contains(output, "--first") {
			t.Errorf("%s: %d %s", flag, code, output)
		}
	}
	if code, output, _ := r.runImport(text, "--partial", "--on-conflict=skip"); code != 0 || !strings.Contains(output, "1 skipped") {
		t.Errorf("%d %s", code, output)
	}
}

func TestUsersWithoutAnIDAreCreatedOnce(t *testing.T) {
	t.Parallel()
	r, text := newRig(t, ample, ample/2), strings.Repeat(`{"name":"n","email":"e","group":1}`+"\n", 3)
	r.runImport(text)
	code, output, _ := r.runImport(text, "--first", "2")
	if count := r.Must(200, "GET", "/api/user/count", "").Body; code != 0 || count != "{\"count\":3}\n" {
		t.Errorf("%d %s%s", code, output, count)
	}
}
