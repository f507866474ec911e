package admin

import (
	"fmt"
	"testing"
	"time"

	"tandem/wire/api"
	"tandem/wire/textapi"
)

func TestWrongClocksAreNamed(t *testing.T) {
	const h = time.Hour
	for want, offsets := range map[string][]time.Duration{
		"": {0, time.Second, -time.Second},
		"the clock of db-2 is 13h0m0s ahead of the cluster's":        {0, 0, 13 * h},
		"the clock of db-0 is 5s behind the cluster's":               {-5 * time.Second, 0},
		"the clock of db-1 is 5s ahead of the cluster's":             {0, 5 * time.Second},
		"the clock of this gateway is 1h0m0s ahead of the cluster's": {-h, -h, -h},
	} {
		var o api.Overview
		reports := []nodeReport{{ClockOffset: clockOffset(time.Time{}, time.Now())}} // no reading
		for i, offset := range offsets {
			name := fmt.Sprint("db-", i)
			o.Nodes = append(o.Nodes, api.NodeOverview{Name: name, State: stateLive})
			reports = append(reports, nodeReport{Status: textapi.Status{Node: name}, ClockOffset: new(int64(offset))})
		}
		addClockSkews(&o, reports)

		got := ""
		_, findings := diagnose(&o, CopySurvey{}, nil)
		for _, f := range findings {
			got += f.What
		}
		if got != want {
			t.Errorf("%v: got %q, want %q", offsets, got, want)
		}
	}

	if clockOffset(time.Now(), time.Now().Add(-time.Minute)) != nil {
		t.Error("a slow query counts as a reading of the clock")
	}
}
