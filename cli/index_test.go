package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/wire/api"
)

// emailIndex returns a cluster of 24 shards whose email index is in the given state.
func emailIndex(revision uint64, state string, ready int) api.ClusterIndexes {
	return api.ClusterIndexes{Revision: revision, Shards: 24, Users: 1000, Indexes: []api.IndexStatus{
		{Name: "email", State: state, Done: float64(ready) / 48, ReadyReplicas: ready, ReadyShards: min(ready, 24), Bytes: 3 << 20},
		{Name: "group", State: api.IndexOff}}}
}

func TestIndexCommands(t *testing.T) {
	t.Parallel()
	small := api.IndexChange{Projection: &api.IndexProjection{Users: 9, JSONBytes: 2048, TotalBytes: 3072, Ratio: 1.5}}
	large := api.IndexChange{Projection: &api.IndexProjection{Users: 9, JSONBytes: 2048, Ratio: 2.5, NeedsForce: true}}
	created := api.IndexChange{Applied: true, Changed: true, Revision: 3, Projection: small.Projection}
	ready := emailIndex(3, api.IndexReady, 48)
	withName := func(state string) api.ClusterIndexes {
		all := emailIndex(3, api.IndexOff, 0)
		all.Indexes = append(all.Indexes, api.IndexStatus{Name: "name", State: state})
		return all
	}
	partial := func(shards int) api.ClusterIndexes {
		all := withName(api.IndexPartial)
		all.Indexes[2].ReadyShards, all.Unreachable = shards, []api.NodeFailure{{Node: "db-1", Reason: "refused"}}
		return all
	}

	for _, c := range []struct {
		args      string
		responses []any
		code      int
		want      string // text that must appear in the output or the log
	}{
		{"list", []any{emailIndex(3, api.IndexBuilding, 12)}, 0, "email  building  25 %  12 of 48        3.0 MiB\ngroup  off "},
		{"list", []any{withName(api.IndexReady)}, 0, "0 of 48         unknown\n"},
		{"list", []any{withName(api.IndexReady)}, 0, "the index name is empty, or so new"},
		{"list -o json", []any{ready}, 0, `"state":"ready"`},
		{"list", []any{http.StatusForbidden}, exitDenied, "token"},
		{"create email --dry-run", []any{small, ready}, 0, "and 3.0 KiB in all.\n"},
		{"create email", []any{large}, exitConflict, "2.50 times the 2.0 KiB"},
		{"create email", []any{large}, exitConflict, "pass --force"},
		{"create email --force --no-wait", []any{large, created, ready}, 0, "is enabled"},
		{"create email", []any{http.StatusConflict}, exitConflict, "because"},
		{"create email", []any{small, created, emailIndex(2, api.IndexOff, 0), ready, ready}, 0, "ready on all 48 replicas"},
		{"create email -o json", []any{small, created, ready, ready}, 0, "}}\n{\"revision\":3,"},
		{"create email", []any{small, created, emailIndex(4, api.IndexOff, 0)}, exitConflict, "dropped meanwhile"},
		{"create email --wait", []any{small, created, ready, ready}, 0, "ready on all 48 replicas"},
		{"drop email --wait", []any{created, emailIndex(3, api.IndexDropping, 0), emailIndex(3, api.IndexOff, 0)}, 0, "is dropped"},
		{"drop email --wait", []any{created, ready}, exitConflict, "created again meanwhile"},
		{"drop email", []any{created}, 0, "is dropped"},
		{"drop email", []any{api.IndexChange{Applied: true}}, 0, "was not enabled"},
		{"drop attributes.login", []any{api.IndexChange{Applied: true}}, 0, "add --unique"},
		{"create name", []any{small, created, withName(api.IndexBuilding), withName(api.IndexReady)}, 0, "name is ready"},
		{"create name", []any{small, created, ready}, exitConflict, "dropped meanwhile"},
		{"create name", []any{small, created, partial(23), partial(24)}, 0, "24 shards, which is enough for queries; db-1"},
		{"drop name --wait", []any{created, partial(24)}, exitConflict, "created again meanwhile"},
		{"drop name --wait", []any{created, withName(api.IndexDropping), ready}, 0, "is dropped"},
	} {
		code, out, log, _ := commandAgainst(t, "index", c.args, c.responses...)
		if code != c.code || !strings.Contains(out+log, c.want) {
			t.Errorf("%s: got exit code %d, want %d and %q:\n%s%s", c.args, code, c.code, c.want, out, log)
		}
	}
}

func TestCreateNamesTheRedundantIndex(t *testing.T) {
	t.Parallel()
	change := api.IndexChange{Applied: true, Projection: &api.IndexProjection{}}
	cluster := func(index, field, state string) api.ClusterIndexes {
		all := emailIndex(0, index, 48)
		all.Unique = []api.ConstraintStatus{{Field: field, State: state}}
		return all
	}
	both := cluster(api.IndexReady, "email", api.ConstraintVerified)
	indexed := emailIndex(0, api.IndexReady, 48)

	for i, c := range []struct {
		args      string
		responses []any
		want      bool
	}{
		{"email --unique", []any{change, both, both}, true},
		{"email --unique -o json", []any{change, both, both}, true},
		{"email --unique --dry-run", []any{change, indexed}, true},
		{"email --unique --ignore-case --no-wait", []any{change, indexed}, true},
		{"email --unique --per-group --no-wait", []any{change}, false},
		{"email --unique --no-wait", []any{change, emailIndex(0, api.IndexDropping, 0)}, false},
		{"email --unique --no-wait", []any{change, http.StatusForbidden}, false},
		{"email --no-wait", []any{change, change, both}, true},
		{"email --dry-run", []any{change, cluster(api.IndexOff, "email+ignore-case", api.ConstraintChecking)}, true},
		{"email --dry-run", []any{change, cluster(api.IndexOff, "email+per-group", api.ConstraintVerified)}, false},
		{"email --dry-run", []any{change, cluster(api.IndexOff, "email", api.ConstraintDropping)}, false},
		{"group --dry-run", []any{change}, false},
	} {
		code, _, log, _ := commandAgainst(t, "index", "create "+c.args, c.responses...)
		if code != 0 || strings.Contains(log, `"tandem index drop email"`) != c.want {
			t.Errorf("%d, %s: got exit code %d and %q; want the note: %t", i, c.args, code, log, c.want)
		}
	}
}

func TestWatchingAnIndexEndsWithoutProgress(t *testing.T) {
	t.Parallel()
	for state, wait := range map[string]watchTiming{api.IndexPartial: {stalled: time.Hour}, api.IndexBuilding: {absent: time.Hour}} {
		stuck := emailIndex(1, state, 32)
		stuck.Unreachable = []api.NodeFailure{{Node: "db-1", Reason: "refused"}}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(stuck)
		}))
		defer server.Close()

		gateway, err := httpapi.New(httpapi.Flags{Gateway: server.URL}, command.RequestTimeout)
		if err != nil {
			t.Fatal(err)
		}

		_, err = watchIndex(gateway, "email", api.IndexReady, 1, wait, io.Discard)
		const want = "32 of 48 replicas, in 24 of 24 shards, which is enough for queries; db-1: refused"
		if exit, _ := errors.AsType[command.ExitError](err); exit.Code != ExitIncomplete || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want exit code %d and %q", state, err, ExitIncomplete, want)
		}
	}
}

func TestStatusShowsAnIndexThatIsBeingBuilt(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	PrintStatus(&out, api.Overview{BuildingIndexes: map[string]float64{"group": 0.425}})
	if want := "INDEX  group is being built: 42 %"; !strings.Contains(out.String(), want) {
		t.Errorf("got\n%s\nwant %q", &out, want)
	}
}

func TestOnlyALargeProjectionShowsItsRatio(t *testing.T) {
	for total, want := range map[uint64]bool{1 << 10: false, 65 << 20: true} {
		text := describeProjection("the index", &api.IndexProjection{JSONBytes: total / 4, TotalBytes: total, Ratio: 4})
		if strings.Contains(text, "4.00 times") != want {
			t.Errorf("%d bytes: %s", total, text)
		}
	}
}
