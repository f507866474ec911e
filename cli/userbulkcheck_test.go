package cli

import (
	"net/http"
	"strings"
	"testing"

	"tandem/cli/internal/bulk"
	"tandem/cli/internal/command"
	"tandem/wire"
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
		r.store.Put(wire.Record{ID: id, Name: id, Email: id + "@example.org", Attributes: attributes, Epoch: 9, LSN: 1,
			Created: 1e12, Updated: 1e12})
	}
}

// runJob confirms an update with a patch, or a delete without one. In the filter, $ stands for "attributes.".
func runJob(gateway, filter, patch string, flags ...string) (code int, output string) {
	args := []string{"delete"}
	if patch != "" {
		args = []string{"update", "--attributes", patch}
	}
	args = append(args, "--yes", "--filter="+strings.ReplaceAll(filter, "$", "attributes."))
	code, out, log := runUser(gateway, append(args, flags...)...)

	return code, out + log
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
		`$ends!="never"`:                                 "",
		`$ms<"1577836800000"`:                            "",
		`$app<"2.0"`:                                     "",
		`NOT $plan=("pro" OR "team")`:                    "",
		`NOT $roles:"admin"`:                             "",
		`NOT $may:"edit"`:                                "",
		`NOT $links.provider:"github"`:                   "",
		`$address.city!="Oslo"`:                          "",
		`NOT $paid=(true OR "TRUE")`:                     "",
		`$zip!=150 AND $zip!="150"`:                      "",
		`$zip<200`:                                       "",
		`$zip!=""`:                                       "",
		`$off="10%"`:                                     "",
		`$spam=true OR $plan="trial"`:                    "",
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
		`$plan="trial"`:                                  `null`,
		`$plan!="banned"`:                                "",
		`$plan!="pre"`:                                   "",
		`$plan!="retrial"`:                               "",
		`$app!="2.1.1"`:                                  "",
		`$plan!="trail" AND $plan="trial"`:               "",
		`$plan!="trials"`:                                `{"plan":"trials"}`,
		`$step!="sent" AND $step:*`:                      "",
	} {
		putUntidyUsers(r)
		for _, isRepeat := range []bool{false, true} {
			if code, out := runJob(r.URL, filter, patch); code != 0 || strings.Contains(out, "nothing to") != isRepeat {
				t.Errorf("%s, repeated %t: exit code %d:\n%s", filter, isRepeat, code, out)
			}
		}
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
		`$ms<"2020-01-01"`:                        "not a date",
		`$ms<"2020-01-01" OR $ms<"1577836800000"`: "not a date",
		`$ms<"2020"`:                              "digit by digit",
		`$us<"2025-01-01"`:                        "not a date",
		`$us<"31-12-2024"`:                        "ends with its year",
		`$ends<"2021-01-01"`:                      "not a date",
		`$seen<"2026/01/01"`:                      "YYYY-MM-DD",
		`$paid!=true`:                             "is a text, but true is a boolean",
		`NOT (id=bare OR ($visits>=5))`:           "is a text, but 5 is a number",
		`$visits<"5"`:                             "digit by digit",
		`$paid!=true OR $paid=false`:              "is a text",
		`NOT $roles:"admins"`:                     "nearly that",
		`$plan!="tral"`:                           "nearly that",
		`NOT $plan=("pro" OR "trail")`:            "nearly that",
		`email!="Joann@exampel.org"`:              "nearly that",
		`$roles!="admin"`:                         `write NOT attributes.roles:"admin"`,
		`$verified!="true"`:                       `is a boolean, but "true" is a text`,
		`$zip!="150" AND $zip!=0`:                 `is a number, but "150" is a text`,
		`$plan!="Pro"`:                            "only in case",
		`$land!="no"`:                             "surrounding spaces",
		`id=ann AND NOT $roles:"Admin"`:           "only in case",
		`$at<1577836800000`:                       "different units",
		`$at>1577836800`:                          "different units",
		`$verified!=1`:                            "is a boolean",
		`$address!="Oslo"`:                        "is an object",
		`NOT starts_with($roles, "adm")`:          "is an array",
		`NOT $verfied=true`:                       `attribute "verfied"`,
		`NOT $address.ctiy="Oslo"`:                `attribute "address.ctiy"`,
		`ann@example.org`:                         `email="ann@example.org"`,
	} {
		for _, patch := range []string{"", `{"blocked":true}`} {
			if code, out := runJob(url, filter, patch); code != command.Failed || !strings.Contains(out, says) {
				t.Errorf("%s: exit code %d, want a stop with %q:\n%s", filter, code, says, out)
			}
		}
	}
}

func TestOneOddUserOnALaterPageStopsABulkWrite(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, bulk.MaxPageUsers+1)
	_, list, _ := runUser(r.URL, "list", "--fields=id")
	last := strings.Fields(list)[bulk.MaxPageUsers+1]
	r.Must(200, "PUT", "/api/user/"+last, `{"attributes":{"verified":"yes"}}`)

	if code, out := runJob(r.URL, "NOT $verified=true", ""); code != command.Failed || !strings.Contains(out, `"yes"`) {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	if _, out := runJob(r.URL, "NOT $verified=true", "", "--trust-filter"); !strings.Contains(out, "1001 deleted") {
		t.Errorf("with --trust-filter:\n%s", out)
	}
}

func TestTheGatewaysDoubtStandsIfTheCommandHasNone(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 0)
	putUntidyUsers(r)

	_, out := runJob(r.URL, `$roles!=true AND $roles!=false AND $roles!="admin"`, "")
	if !strings.Contains(out, "--trust-filter") {
		t.Error(out)
	}
}

func TestTrustOverrulesTheGatewaysDoubtAboutUsers(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 0)
	putUntidyUsers(r)

	if _, out := runJob(r.URL, `id=ann AND $verified!="true"`, "", "--trust-filter"); !strings.Contains(out, "1 deleted") {
		t.Error(out)
	}
}

func TestBulkSampleShowsOnlyTheNamedValues(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 0)
	putUntidyUsers(r)

	_, out := runJob(r.URL, `$links.id:*`, `{"roles":["beta"],"a.b":1}`, "--dry-run", "--email=x", "-o", "json")
	for _, want := range []string{"github", `["admin"] -> ["beta"]`, "ann@example.org -> x", "same email", "one key"} {
		if !strings.Contains(out, want) || strings.Contains(out, "Bergen") {
			t.Errorf("want %q and no address in\n%s", want, out)
		}
	}
}

func TestABulkWriteWithoutMatchesPointsToArrays(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 0)
	putUntidyUsers(r)

	for filter, want := range map[string]bool{`$roles="admin"`: true, `$links.id=(6 OR 7)`: true,
		`$roles="owner"`: false, `$plan="pro" AND group=9`: false} {
		if code, out := runJob(r.URL, filter, ""); code != 0 || strings.Contains(out, "write : instead") != want {
			t.Errorf("%s: exit code %d:\n%s", filter, code, out)
		}
	}
}
