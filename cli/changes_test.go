package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"tandem/gateway/gatewaytest/ports"
	"tandem/wire/api"
)

func runChanges(url string, args ...string) (code int, out, log string) {
	var stdout, stderr strings.Builder
	code = runCommand("changes", append(args, "--gateway", url), nil, &stdout, &stderr)
	return code, stdout.String(), stderr.String()
}

func TestChangesContinuesFromItsToken(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.store.Fill(250)

	code, out, log := runChanges(r.URL)
	token := regexp.MustCompile(`--since (\S+)`).FindStringSubmatch(log)
	if code != 0 || strings.Count(out, `{"op":"copy"`) != 250 || strings.Count(out, "\n") != 250 || token == nil {
		t.Fatalf("got exit code %d, %d lines and %q, want 0, 250 users and a token", code, strings.Count(out, "\n"), log)
	}

	r.Must(204, "DELETE", "/api/user/u7", "")
	if code, out, _ := runChanges(r.URL, "--since", token[1]); code != 0 || !strings.HasSuffix(out, `{"id":"u7"}}`+"\n") {
		t.Errorf("got exit code %d and %q, want 0 and the delete", code, out)
	}

	expectRun(t, 1, "give that with --since", "changes", "--gateway", r.URL, "--token", token[1])

	r.store.Expire()
	expectRun(t, 2, "resume with --on-gap copy", "changes", "--gateway", r.URL, "--since", token[1])
	for args, want := range map[string]int{"--since " + token[1]: 2, "--on-gap copy --since " + token[1]: 0,
		"--since yesterday": 1, "--partition 3/3": 1} {
		if code, _, log := runChanges(r.URL, strings.Fields(args)...); code != want {
			t.Errorf("%s: got exit code %d, want %d: %s", args, code, want, log)
		}
	}
}

func TestChangesPrintsAttributesAndMeta(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	const user = `{"id":"a","name":"n","email":"e","group":1,"attributes":{"z":1.50,"a":"<é>"}}`
	_, meta, _ := strings.Cut(r.Must(201, "POST", "/api/user?include=meta", user).Body, `"meta":{`)

	want := `"user":` + user + "," + strings.Replace(meta, "}}", "}", 1)
	for _, args := range [][]string{nil, {"--since", "oldest"}} {
		if code, out, log := runChanges(r.URL, args...); code != 0 || !strings.HasSuffix(out, want) {
			t.Errorf("%v: got exit code %d, %q and %q, want a line that ends with %s", args, code, out, log, want)
		}
	}
}

func TestChangesPrintsNoLineTwice(t *testing.T) {
	t.Parallel()
	const first, second = `{"op":"reset","shard":1}` + "\n", `{"op":"reset","shard":2}` + "\n"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(api.ShardsHeader, "3")
		if r.URL.Query().Get("since") == "" {
			fmt.Fprint(w, first, `{"op":"checkpoint","token":"a"}`+"\n", second)
		} else {
			fmt.Fprint(w, second, `{"op":"checkpoint","token":"b","caught_up":true}`+"\n")
		}
	}))
	defer server.Close()

	if code, out, log := runChanges(server.URL); code != 0 || out != first+second || !strings.Contains(log, "cut off") {
		t.Errorf("got exit code %d, %q and %q, want each line once, and a note", code, out, log)
	}

	if code, _, log := runChanges("http://"+ports.Reserve(t), "--follow"); code != ExitUnreachable {
		t.Errorf("got exit code %d without a gateway, want %d: %s", code, ExitUnreachable, log)
	}
}
