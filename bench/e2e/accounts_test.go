package e2e

import (
	"fmt"
	"html"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"tandem/cli/dev"
)

// addAccounts creates user-000 and so on. User i has i logins, is newer than those before it, and has the free plan if
// i is a multiple of 3.
func (c *testCluster) addAccounts(n int) {
	pick := func(i int, words string) string {
		all := strings.Fields(words)
		return all[i%len(all)]
	}

	var batch strings.Builder
	for i := range n {
		first, last := pick(i, "Zoë Grace Alan Barbara Leslie Mei Tariq"), pick(i, "Müller Okafor Berg O'Roth Sato")
		created := time.Date(2020, 1, 1, 9, 1013*i, 0, 0, time.UTC).Format(time.RFC3339)
		fmt.Fprintf(&batch, `{"op":"replace","user":{"id":"user-%03d","name":"%s %s","email":"%c%d@example.org","group":%d,`,
			i, first, last, strings.ToLower(first)[0], i, i%4)
		fmt.Fprintf(&batch, `"attributes":{"plan":%q,"verified":%t,"logins":%d,"customer":"cus_%[3]d",`,
			pick(i, "free pro team"), i%5 > 0, i)
		fmt.Fprintf(&batch, `"address":{"city":%q}}},"created":%q}`+"\n", pick(i, "Oslo Lagos Kyoto Lima"), created)
	}
	c.applyBatch(strings.Split(strings.TrimSpace(batch.String()), "\n")...)
}

func TestCommandsFilterSortAndSelect(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	c.addAccounts(1000)
	c.must(201, "POST", "/api/user", `{"id":"x","name":"a+b c","email":"","group":9,"attributes":{"a,b":"\u001b"}}`)
	run := func(args ...string) (string, error) {
		out, err := exec.Command(filepath.Join(binaries, "tandem"), append(args, "--gateway", c.plan.HTTP)...).Output()
		if exit, failed := err.(*exec.ExitError); failed {
			out = exit.Stderr
		}
		return string(out), err
	}

	const paying = `--filter=attributes.plan!="free"`
	for wantEnd, args := range map[string][]string{
		"666\n": {"user", "count", paying},
		"83\n":  {"user", "count", paying, "--group=1", "--where=plan=team"},
		"ADDRESS.CITY  ID        LOGINS  PLAN.X\nKyoto         user-998  998     -\nLagos         user-997  997     -\n": {
			"user", "list", paying, "--order-by=created desc", "--limit=2",
			"--fields=attributes.address.city, id,attributes.logins,attributes.plan.x"},
		"user-001\nuser-000\n":                 {"user", "list", "--order-by=id desc", "--fields=id"}, // two pages
		"[\n{\"email\":\"\",\"group\":9}\n]\n": {"user", "list", "x", "--fields=email,group", "-o", "json"},
		"\n\\x1b\n":                            {"user", "list", "x", `--fields=attributes."a,b"`},
		"id,name,email,group\nx,a+b c,,9\n":    {"export", "--format=csv", `--filter=name="a+b c"`},
	} {
		if got, err := run(args...); err != nil || !strings.HasSuffix(got, wantEnd) {
			t.Errorf("%q: got %v and\n%.500s\nwant the end\n%s", args, err, got, wantEnd)
		}
	}

	for _, command := range []string{"user list", "user count", "export"} {
		got, err := run(append(strings.Fields(command), "--filter=group=1 AND plan=pro")...)
		if err == nil || !strings.Contains(got, "at character 13") {
			t.Errorf("%s with an invalid filter: %v: %s", command, err, got)
		}
	}
}

func TestExampleAdministrationPage(t *testing.T) {
	t.Parallel()
	c := startWithIndexes(t, "created,attributes.orgs")
	c.addAccounts(60)
	for _, id := range []string{"user-035", "user-036"} {
		c.must(200, "PATCH", "/api/user/"+id, `{"attributes":{"orgs":{"acme":"member"}}}`)
	}
	c.must(201, "POST", "/api/user", `{"name":"No Plan","email":"","group":0}`)

	program, port := filepath.Join(t.TempDir(), "example"), fmt.Sprint(freePorts(t, 1))
	if out, err := exec.Command("go", "build", "-o", program, "tandem/client/example").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	example, err := dev.Launch(t.TempDir(), "example", []string{program, "--gateway", c.plan.HTTP, "--admin", port})
	succeed(t, err)
	defer dev.StopProcesses([]dev.Process{example}, dev.StopGrace)
	get := func(query string) string { return fetchText(c.client, "http://127.0.0.1:"+port+"/"+query) }
	awaitText(t, "the page", func() (string, error) { return get(""), nil }, `rel="next"`)

	next := html.UnescapeString(regexp.MustCompile(`href="(.*?)"`).FindStringSubmatch(get(""))[1])
	for query, want := range map[string]string{
		"":                             `1–50 of 61[^@]*No Plan[^@]*b59@example.org<td>team<td>11 Feb 2020`,
		next:                           `51–61 of 61\s*<table>[^@]*b10@`,
		"?org=acme":                    `1–2 of 2[^@]*g36@[^@]*z35@`,
		"?search=muller+zoe+&org=acme": `1–1 of 1[^@]*z35@`,
		"?org=" + url.QueryEscape(`x" OR name!="<b>`): `&lt;b&gt;[^@]*No users`,
	} {
		if got := get(query); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%q: want %s in\n%.1200s", query, want, got)
		}
	}
	if metrics := fetchText(c.client, "http://"+c.plan.HTTP+"/metrics"); !strings.Contains(metrics, "scan_seconds_count 0\n") {
		t.Error("the page has scanned")
	}
}
