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

func TestARejectedLineSavesNoClearPassword(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)

	for _, text := range []string{
		"id,name,email,password,phone\nq1,Smith, John,q1@x.org,HUSH,555",
		"\n" + `{"id":"q1","name":"n","password":"HUSH",}`,
		"\n" + `{"id":"q/1","name":"n","email":"e","password":"HUSH"}`,
	} {
		for _, flag := range []string{"--attributes", "--omit=password", "--partial"} {
			_, output, rejected := r.runImport(text, "--group=1", flag)
			isSaved := strings.HasPrefix(rejected, `{"line":2,`)
			if !isSaved || strings.Contains(output+rejected, "HUSH") || strings.Contains(output, "left nothing out") {
				t.Errorf("%q %s: %s%s", text, flag, output, rejected)
			}
		}
	}
}

func TestARefusalNamesAllSecrets(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)

	r.expectImport("name,email,pin,api_key,otp\nn,e,1234,k,\nm,f,1234,,5678", "--group=1 --attributes",
		"--public pin", "--public api_key", "--public otp")
	r.expectImport("name,email,password,clave\nn,e,5f4dcc3b5aa765d61d8327deb882cf99,MX-12", "--group=1 --attributes",
		"--public clave;", "if it is a hash, keep it", "--omit password,clave")
}

func TestADryRunThatSkipsCountsExistingUsersAlike(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	const text = "id,name,email,group,pin\na,n,e,1,1234\nb,n,f,1,"

	r.expectImport(text, "--attributes --public=pin", "2 created")
	r.expectImport(text, "--attributes --on-conflict=skip --dry-run", "2 valid, 0 rejected; conflicts were not checked")
}
