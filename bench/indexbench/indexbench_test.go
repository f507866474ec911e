package indexbench

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/load"
	"tandem/bench/target"
	"tandem/bench/workload"
)

func TestWrongResponsesAreFound(t *testing.T) {
	want := workload.User{ID: "a", Email: "a@x", Group: 7}
	const a, sameGroup = `{"id":"a","email":"a@x","group":7}`, `{"id":"b","email":"b@x","group":7}`
	const sameEmail = `{"id":"c","email":"a@x","group":8}`

	for i, c := range []struct {
		check   func(*census, workload.User, []byte) string
		others  uint64
		body    string
		correct bool
	}{
		{checkEmail, 0, "[" + a + "]", true},
		{checkEmail, 0, "[]", false},
		{checkEmail, 0, "[" + sameEmail + "]", false},
		{checkEmail, 0, "[" + a + "," + sameEmail + "]", false},
		{checkEmail, 1, "[" + a + "," + sameEmail + "]", true},
		{checkEmail, 1, "[" + a + "," + sameGroup + "]", false},
		{checkCount, 0, `{"count":2}`, true},
		{checkCount, 0, `{"count":3}`, false},
		{checkCount, 1, `{"count":3}`, true},
		{checkCount, 1, `{"count":1}`, false},
		{checkPage, 0, "[" + a + "," + sameGroup + "]", true},
		{checkPage, 0, "[" + a + "]", false},
		{checkPage, 0, "[" + a + "," + a + "]", false},
		{checkPage, 0, "[" + a + "," + sameEmail + "]", false},
	} {
		users := census{others: c.others}
		users.groups[want.Group] = 2
		if mismatch := c.check(&users, want, []byte(c.body)); (mismatch == "") != c.correct {
			t.Errorf("case %d, %s: got the mismatch %q, want correct = %v", i, c.body, mismatch, c.correct)
		}
	}
}

func TestWrongMembersAreFound(t *testing.T) {
	for name, c := range map[string]struct {
		source, path, found string
		wrong               bool
	}{
		"right":        {"index", "?order_by=id", "a b", false},
		"in any order": {"index", "", "b a", false},
		"out of order": {"index", "?order_by=id", "b a", true},
		"incomplete":   {"index", "", "a", true},
		"repeated":     {"index", "", "a b b", true},
		"scanned":      {"scan", "", "a b", true},
	} {
		got := answer{path: c.path, found: strings.Fields(c.found), sources: []string{c.source}}
		if err := checkAnswer(got, []string{"a", "b"}, false); errors.Is(err, errWrong) != c.wrong {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestVerdictOfARow(t *testing.T) {
	row := comparison{factor: 1.5, slackMs: 2}
	costs := func(ms float64, id string) []cost { return []cost{{ms, answer{found: []string{id}}}} }

	for ms, code := range map[float64]int{8: check.ExitPass, 8.1: check.ExitAssert} {
		if v, err := judgeRow(row, costs(ms, "a"), costs(4, "a")); err != nil || v.Code != code {
			t.Errorf("%v ms against 4: got %+v and the error %v, want the code %d", ms, v, err, code)
		}
	}
	if _, err := judgeRow(row, costs(1, "a"), costs(4, "b")); !errors.Is(err, errWrong) {
		t.Errorf("got %v for different users, want errWrong", err)
	}
}

func TestVerdictOfQueries(t *testing.T) {
	fast, slow := []time.Duration{emailTarget}, []time.Duration{emailTarget + 1}

	for i, c := range []struct {
		m    measurement
		code int
	}{
		{measurement{latencies: fast, lags: fast}, check.ExitPass},
		{measurement{latencies: slow, lags: fast}, check.ExitBudget},
		{measurement{latencies: slow, lags: slow}, check.ExitLagged},
		{measurement{latencies: fast, lags: fast, failed: []string{"503"}}, check.ExitBudget},
		{measurement{latencies: slow, lags: slow, wrong: []string{"[]"}}, check.ExitWrong},
	} {
		if v := judgeQueries(queryKind{target: emailTarget}, c.m); v.Code != c.code {
			t.Errorf("case %d: got %+v, want the code %d", i, v, c.code)
		}
	}
}

func TestEveryUpdateChangesEmailAndGroup(t *testing.T) {
	const records = 3
	users := map[string]workload.User{}
	for i := range uint64(records) {
		u := workload.MakeUser(load.DefaultSeed, i)
		users[u.ID] = u
	}

	for n := range uint64(2 * records * workload.Groups) {
		text := appendWrite(nil, workload.OpUpdate, records, n)
		request, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(text)))
		var u workload.User
		if err == nil {
			err = json.NewDecoder(request.Body).Decode(&u)
		}

		before, exists := users[u.ID]
		after := workload.Merge(before, u)
		if err != nil || !exists || after.Email == before.Email || after.Group == before.Group {
			t.Fatalf("%q does not change both fields of %+v (error: %v)", text, before, err)
		}
		users[u.ID] = after
	}
}

func TestCreatingIndexesOutlastsAnElection(t *testing.T) {
	statuses := make(chan int, 2)
	statuses <- http.StatusServiceUnavailable
	statuses <- http.StatusConflict
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(<-statuses) }))
	defer server.Close()

	client := target.NewClient(target.Service{URL: server.URL}, 1, true, time.Minute, time.Now())
	defer client.Close()

	if err := createIndexes(t.Context(), client, []string{"email"}); err == nil || !strings.Contains(err.Error(), "409") {
		t.Errorf("got %v, want the error of the second attempt", err)
	}
}
