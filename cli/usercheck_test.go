package cli

import (
	"maps"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/cli/internal/command"
)

// newMembersRig returns a rig with two users, whose arrays have values of several types.
func newMembersRig(t *testing.T) *rig {
	r := newRig(t, ample, ample)
	r.applyLines(t,
		replaceLine("ada", `{"orgs":["42",7,"true"],"on":[false],"links":[{"kind":"git","id":"5"}],"n":1,"off":null}`, "null"),
		replaceLine("bob", `{"orgs":[],"mixed":[1,"1"],"level":"3"}`, "null"))

	return r
}

// runWrite runs "tandem user" with arguments that are separated by |, and in which $ stands for "attributes.".
func (r *rig) runWrite(t *testing.T, code int, says, args string) string {
	t.Helper()
	args = strings.ReplaceAll(args, "$", "attributes.")
	if strings.Contains(args, "--filter") {
		args += "|--yes"
	}

	return r.run(t, code, says, strings.Split("user|"+args, "|")...)
}

func TestAMistakenWriteChangesNobody(t *testing.T) {
	t.Parallel()
	r := newMembersRig(t)
	before := r.wholeUsers(t)

	for args, says := range map[string]string{
		`delete|--filter=NOT $orgs.total>0`:                         `attribute "orgs.total"`,
		`delete|--filter=$orgs.total!=0`:                            `attribute "orgs.total"`,
		`delete|--filter=NOT $links.knid=git`:                       `attribute "links.knid"`,
		`delete|--filter=NOT size($ogrs)>0`:                         `attribute "ogrs"`,
		`delete|--filter=NOT type($links.di)="string"`:              `attribute "links.di"`,
		`delete|--filter=$spam=true OR id=ada`:                      `attribute "spam"`,
		`delete|--filter=id:*|--if=NOT $ogrs:*`:                     `attribute "ogrs"`,
		`delete|ada|--if=NOT $orgs.total>0`:                         `attribute "orgs.total"`,
		`update|ada|--name=x|--if=NOT $ogrs:*`:                      `attribute "ogrs"`,
		`update|--filter=$ogrs:a|--name=x`:                          `attribute "ogrs"`,
		`update|--filter=$admn=true|--attributes={"admn":false}`:    `attribute "admn"`,
		`update|--filter=NOT $orgs.total>0|--add=$orgs=a`:           `attribute "orgs.total"`,
		`update|--filter=NOT $x:*|--name=x|--attributes={"x":null}`: `attribute "x"`,
		`update|ada|--remove=$ogrs=7`:                               `attribute "ogrs"`,
		`update|ada|--remove=$ogrs=7|--add=$ogrs=8`:                 `attribute "ogrs"`,
		`update|--filter=id:*|--remove=$ogrs=7`:                     `attribute "ogrs"`,
		`update|--filter=$ogrs:7|--remove=$ogrs=7`:                  `attribute "ogrs"`,

		`update|ada|--remove=$orgs=42`:                        `--remove 'attributes.orgs="42"'`,
		`update|ada|--remove=$orgs=42|--trust-filter`:         `--remove 'attributes.orgs="42"'`,
		`update|ada|--remove=$orgs="7"`:                       `--remove 'attributes.orgs=7'`,
		`update|ada|--remove=$orgs=true`:                      `--remove 'attributes.orgs="true"'`,
		`update|ada|--remove=$on="false"`:                     `--remove 'attributes.on=false'`,
		`update|ada|--remove=$links={"id":5,"kind":"git"}`:    `{"kind":"git","id":"5"}`,
		`update|ada|--remove=$links={"kind":"git"}`:           `{"kind":"git","id":"5"}`,
		`update|bob|--remove=$mixed=1`:                        `--remove 'attributes.mixed="1"'`,
		`update|--filter=$orgs:"42"|--remove=$orgs=42`:        `--remove 'attributes.orgs="42"'`,
		`update|--filter=$orgs:42|--remove=$orgs=42`:          `add OR "42"`,
		`update|--filter=$orgs:"7"|--remove=$orgs="7"`:        `add OR 7`,
		`update|--filter=$level=3|--attributes={"level":0}`:   `add OR "3"`,
		`delete|--filter=$links.id=5 AND $links.kind=git`:     `add OR "5"`,
		`update|--filter=id:*|--increment=$n=1`:               "count twice",
		`update|--filter=$n<9|--increment=$n=1`:               "count twice",
		`update|--filter=updated<2200-01-01|--increment=$n=1`: "count twice",

		`update|--filter=NOT $a=x|--add=$a=y|--increment=$n=1|--trust-filter`: "count twice",
		`update|--filter=NOT $a=x OR id=bob|--add=$a=x|--increment=$n=1`:      "user bob would still match",
	} {
		r.runWrite(t, command.Failed, says, args)
	}

	if after := r.wholeUsers(t); !maps.Equal(before, after) {
		t.Errorf("got %v, want %v", after, before)
	}
}

func TestInnocentWritesAndTheirRepeatsSucceed(t *testing.T) {
	t.Parallel()
	for _, args := range []string{
		`update|--filter=NOT $done:*|--attributes={"done":true}`,
		`update|--filter=NOT $gifts.name=may|--add=$gifts={"name":"may"}|--increment=$credits=5`,
		`update|--filter=$n=1|--increment=$n=1`,
		`update|--filter=$orgs:"42"|--remove=$orgs="42"`,
		`update|--filter=$on:false|--remove=$on=false`,
		`update|--filter=$mixed:1|--remove=$mixed=1|--remove=$mixed="1"`,
		`update|--filter=$orgs:7|--remove=$orgs=7|--add=$orgs="7"`,
		`update|--filter=$level="3"|--attributes={"level":3}`,
		`update|--filter=$level:*|--attributes={"level":null}`,
		`update|--filter=id=ada AND $level=3|--name=x`,
		`update|ada|--add=$new=a|--increment=$count=1`,
		`update|bob|--remove=$on=false`,
		`update|bob|--name=x|--if=NOT $off:*`,
		`update|bob|--name=x|--if=NOT $blocked:*|--trust-filter`,
		`delete|--filter=size($orgs)=0`,
		`delete|--filter=type($level)="string"`,
	} {
		t.Run(args, func(t *testing.T) {
			r := newMembersRig(t)
			r.runWrite(t, 0, "", args)
			r.runWrite(t, 0, "", args)
		})
	}
}

func TestASuggestedIncrementIsSafeToRepeat(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 1500)
	refusal := r.runWrite(t, command.Failed, "count twice", "update|--filter=group=0 OR group=1|--increment=$n=1")
	advice := regexp.MustCompile(`--filter '(.*)' --add (\S+)`).FindStringSubmatch(refusal)
	args := []string{"user", "update", "--yes", "--increment=attributes.n=1", "--filter", advice[1], "--add", advice[2]}

	var batches atomic.Int64
	failing := r.behind(func(q *http.Request) int {
		if q.Method == http.MethodPost && batches.Add(1) > bulkBatches+1 {
			return http.StatusMethodNotAllowed
		}
		return 0
	})
	expectRun(t, ExitIncomplete, "repeat the command", append(args, "--gateway", failing)...)
	r.run(t, 0, "updated", args...)
	r.run(t, 0, "1500", "user", "count", "--filter=attributes.n=1")
}

func TestAFilterOnOneElementRaisesNoFalseDoubt(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.applyLines(t, replaceLine("ada", `{"links":[{"kind":"git","id":5},{"kind":"web","id":7}],"paid":"yes"}`, "null"))
	r.runWrite(t, 0, "1 deleted", `delete|--filter=NOT ($links.kind=git AND $links.id=7) AND (id=ada OR $paid!=true)`)
}

func TestABulkUpdateDoesNotTurnANumberIntoAnObject(t *testing.T) {
	t.Parallel()
	r := newMembersRig(t)
	said := r.runWrite(t, exitConflict, "rejected ada:", `update|--filter=id=ada|--attributes={"n":{"by":1}}`)
	if strings.Contains(said, "->") {
		t.Errorf("the sample shows a change:\n%s", said)
	}
}

func TestAQuotedAsteriskIsExplained(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 1)
	for _, name := range []string{"user list", "user count", "export", "user delete --yes", "user update --yes --name=x"} {
		r.run(t, 0, "ordinary characters", append(strings.Fields(name), `--filter=email="*@example.org"`)...)
	}
}
