package admin

import (
	"strings"
	"testing"

	"tandem/wire/api"
	"tandem/wire/textapi"
)

func TestConstraintsInTheOverview(t *testing.T) {
	shared := textapi.Walk{Done: true, Conflicts: 1, Examples: []textapi.Conflict{{ID: "b", Holders: []string{"a", "b"}}}}

	for _, c := range []struct {
		textapi.Constraint
		finding string
	}{
		{textapi.Constraint{State: "verified"}, ""},
		{textapi.Constraint{State: "checking", Waiting: []int{0}}, ""},
		{textapi.Constraint{State: "checking", Waiting: []int{0}, AfterLoss: true}, "being rebuilt and checked (50 %)"},
		{textapi.Constraint{State: "checking", Waiting: []int{0}, Walks: []textapi.Walk{shared}}, "(conflicts: 1)"},
		{textapi.Constraint{State: "checking", Waiting: []int{0}, Walks: []textapi.Walk{shared}, AfterLoss: true},
			"after a loss of writes: users share a value"},
	} {
		reports := []nodeReport{{}, {Unique: textapi.UniqueList{Revision: 1, Constraints: []textapi.Constraint{c.Constraint}}}}
		o := api.Overview{Unique: overviewConstraints(reports, make([]api.ShardOverview, 2))}
		health, findings := diagnose(&o, CopySurvey{}, nil)

		if (health == api.HealthOK) != (c.finding == "") || c.finding != "" && !strings.Contains(findings[0].What, c.finding) {
			t.Errorf("%+v: got %s and %+v, want %q", c.Constraint, health, findings, c.finding)
		}
		if o.Unique[0].Examples != nil {
			t.Errorf("%+v: the overview names users", c.Constraint)
		}
	}
}
