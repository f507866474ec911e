package cli

import (
	"net/http"
	"strings"
	"testing"

	"tandem/cli/internal/bulk"
	"tandem/cli/internal/command"
	"tandem/shard"
)

// putUntidyUsers stores users as years of imports and releases leave them.
func putUntidyUsers(r *rig) {
	for id, attributes := range map[string]string{
		"ann": `{"plan":"pro","verified":true,"logins":120,"seen":"2026-06-30T10:00:00Z","roles":["admin"],"zip":150,` +
			`"address":{"city":"Oslo"},"deleted":null,"ms":"1735689600000","paid":"TRUE","visits":"120","ends":"",` +
			`"at":1735689600,"quota":2000000000000,"land":"no ",` +
			`"us":"12/30/2026","links":[{"provider":"github","id":7}],"may":{"edit":true},"note":"","app":"2.1.0","step":"sent"}`,
		"joann": `{"plan":"trial","verified":false,"logins":3,"seen":"2019-03-14 10:00:00","roles":["guest",7],` +
			`"zip":"N1","address":{"city":"Bergen"},"ms":"1500000000000","paid":false,"ends":"2020-01-01","app":"1.9.3",` +
			`"links":[{"provider":"google","id":"x"}],"may":{"read":true},"off":"10%","at":1500000000000,"step":"seat"}`,
		"blank": `{"plan":null,"verified":"","logins":null,"seen":null,"roles":[],"address":{},"ends":"never"}`,
		"bare":  "",
	} {
		r.store.Put(shard.Record{ID: id, Name: id, Email: id + "@example.org", Attributes: attributes, Epoch: 9, LSN: 1,
			Created: 1e12, Updated: 1e12})
	}
}

// runJob confirms an update with a patch, or a delete without one. It checks the exit code, and returns the output. In
// the filter, $ stands for "attributes.".
func runJob(t *testing.T, code int, gateway, filter, patch string, flags ...string) string {
	t.Helper()
	args := []string{"delete"}
	if patch != "" {
		args = []string{"update", "--attributes", patch}
	}
	args = append(args, "--yes", "--filter="+strings.ReplaceAll(filter, "$", "attributes."))

	got, out, log := runUser(gateway, append(args, flags...)...)
	if got != code {
		t.Errorf("%q: exit code %d, want %d:\n%s%s", args, got, code, out, log)
	}

	return out + log
}

func TestOrdinaryCleanUpsAndTheirRepeatsAreNotStopped(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 0)
	for filter, patch := range map[string]string{
		`$verified=false AND created<2025-01-01`:         "",
		`$verified!=true`:                                "",
		`NOT $verified=true`:                             "",
		`NOT $logins>=5`:                                 "",
		`$seen<"2020-01-01"`:                             "",
		`$seen<"2020"`:                                   "",
		`NOT $seen>=2020-01-01T00:00:00Z`:                "",
		`starts_with($seen, "2019-03")`:                  "",
		`$ends<"2021-01-01" OR NOT $ends:*`:              "",
		`$ends:* AND $ends<"2021-01-01"`:                 "",
		`$ends<"2021-01-01"`:                             "",
		`$seen<"2019-03-14T06:00-05:00"`:                 "",
		`size($roles)>1 AND type($zip)="string"`:         "",
		`$ends!="never"`:                                 "",
		`$ms<"1577836800000"`:                            "",
		`$app<"2.0"`:                                     "",
		`NOT $plan=("pro" OR "team")`:                    "",
		`NOT $roles:"admin"`:                             "",
		`$roles!="admin"`:                                "",
		`$roles="admin"`:                                 "",
		`NOT starts_with($roles, "adm")`:                 "",
		`$links.id=(6 OR 7)`:                             "",
		`NOT $may:"edit"`:                                "",
		`NOT $links.provider:"github"`:                   "",
		`$address.city!="Oslo"`:                          "",
		`NOT $paid=(true OR "TRUE")`:                     "",
		`$zip!=150 AND $zip!="150"`:                      "",
		`$zip<200`:                                       "",
		`$zip!=""`:                                       "",
		`$off="10%"`:                                     "",
		`$paid!=true OR (id=ann AND created<2025-01-01)`: "",
		`NOT ($verified=true OR $logins>0)`:              "",
		`JoAnn@example.org`:                              "",
		`@example.org -ann@example.org`:                  "",
		`email="ann@example.org"`:                        "",
		`NOT $migrated=true`:                             `{"migrated":true}`,
		`NOT $mail.weekly:*`:                             `{"mail":{"weekly":false}}`,
		`NOT $deleted:*`:                                 `{"active":true}`,
		`NOT $note:* AND id=bare`:                        `{"plan":"free"}`,
		`$paid="TRUE"`:                                   `{"paid":true}`,
		`$paid!=true AND $paid!=false`:                   `{"paid":true}`,
		`$land!="NO"`:                                    `{"land":"NO"}`,
		`$land!="NO" AND $land="no "`:                    "",
		`$at<1800000000`:                                 "",
		`$quota>1073741824`:                              "",
		`$ms:*`:                                          `{"ms":null}`,
		`NOT $off="none"`:                                `{"off":null}`,
		`$plan="trial"`:                                  `{"plan":null}`,
		`$plan!="banned"`:                                "",
		`$plan!="pre"`:                                   "",
		`$plan!="retrial"`:                               "",
		`$app!="2.1.1"`:                                  "",
		`$plan!="trail" AND $plan="trial"`:               "",
		`$plan!="trials"`:                                `{"plan":"trials"}`,
		`$step!="sent" AND $step:*`:                      "",
	} {
		putUntidyUsers(r)
		t.Run(filter, func(t *testing.T) {
			if first := runJob(t, 0, r.URL, filter, patch); strings.Contains(first, "nothing to") {
				t.Errorf("the first run found nothing to write:\n%s", first)
			}
			repeat := runJob(t, 0, r.URL, filter, patch)
			expectMention(t, repeat, "nothing to")
		})
	}
}

func TestAnAccidentalMatchStopsABulkWrite(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 0)
	putUntidyUsers(r)
	url := r.behind(func(q *http.Request) int {
		if q.Method != http.MethodGet {
			return http.StatusMethodNotAllowed
		}
		return 0
	})

	for filter, says := range map[string]string{
		`NOT $ms>="2020-01-01"`:           "not a time",
		`$ms<"2020"`:                      "digit by digit",
		`$us<"2025"`:                      "not a time",
		`$us<"31-12-2024"`:                "ends with its year",
		`NOT $ends>="2021-01-01"`:         "not a time",
		`NOT $seen>="recently"`:           "is a time, but",
		`$paid!=true`:                     "is a text, but true is a boolean",
		`NOT (id=bare OR ($visits>=5))`:   "is a text, but 5 is a number",
		`$visits<"5"`:                     "digit by digit",
		`$paid!=true OR $paid=false`:      "is a text",
		`NOT $roles:"admins"`:             "nearly that",
		`$plan!="tral"`:                   "nearly that",
		`NOT $plan=("pro" OR "trail")`:    "nearly that",
		`email!="Joann@exampel.org"`:      "nearly that",
		`$roles!="7"`:                     `is a number, but "7" is a text`,
		`$verified!="true"`:               `is a boolean, but "true" is a text`,
		`$zip!="150" AND $zip!=0`:         `is a number, but "150" is a text`,
		`$plan!="Pro"`:                    "only in case",
		`$land!="no"`:                     "surrounding spaces",
		`id=ann AND NOT $roles:"Admin"`:   "only in case",
		`$at<1577836800000`:               "different units",
		`$at>1577836800`:                  "different units",
		`$verified!=1`:                    "is a boolean",
		`$address!="Oslo"`:                "is an object",
		`NOT starts_with($roles, "adm*")`: "ordinary characters",
		`NOT $verfied=true`:               `attribute "verfied"`,
		`NOT $address.ctiy="Oslo"`:        `attribute "address.ctiy"`,
		`ann@example.org`:                 `email="ann@example.org"`,
	} {
		for op, patch := range map[string]string{"delete": "", "update": `{"blocked":true}`} {
			t.Run(op+" "+filter, func(t *testing.T) {
				expectMention(t, runJob(t, command.Failed, url, filter, patch), says)
			})
		}
	}
}

func TestOneOddUserOnALaterPageStopsABulkWrite(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, bulk.MaxPageUsers+1)
	_, list, _ := runUser(r.URL, "list", "--fields=id")
	last := strings.Fields(list)[bulk.MaxPageUsers+1]
	r.Must(200, "PUT", "/api/user/"+last, `{"attributes":{"verified":"yes"}}`)

	stopped := runJob(t, command.Failed, r.URL, "NOT $verified=true", "")
	expectMention(t, stopped, `"yes"`)

	trusted := runJob(t, 0, r.URL, "NOT $verified=true", "", "--trust-filter")
	expectMention(t, trusted, "1001 deleted")
}

func TestTrustOverrulesADoubtAboutTypes(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 0)
	putUntidyUsers(r)

	out := runJob(t, 0, r.URL, `id=ann AND $verified!="true"`, "", "--trust-filter")
	expectMention(t, out, "1 deleted")
}

func TestBulkSampleShowsOnlyTheNamedValues(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 0)
	putUntidyUsers(r)

	out := runJob(t, 0, r.URL, `$links.id:*`, `{"roles":["beta"],"a.b":1}`, "--dry-run", "--email=x", "-o", "json")
	for _, want := range []string{"github", `["admin"] -> ["beta"]`, "ann@example.org -> x", "same email", "one key"} {
		expectMention(t, out, want)
	}
	if strings.Contains(out, "Bergen") {
		t.Errorf("got an address, which neither the filter nor the patch names:\n%s", out)
	}
}
