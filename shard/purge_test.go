package shard

import "testing"

func TestPurgeDue(t *testing.T) {
	const hour = int64(3600e9)

	for name, c := range map[string]struct {
		schedule PurgeSchedule
		want     bool
	}{
		"no limit":               {PurgeSchedule{SinceLast: 1000 * hour, InSync: true}, false},
		"early":                  {PurgeSchedule{Within: 24 * hour, SinceLast: 18*hour - 1, InSync: true}, false},
		"due":                    {PurgeSchedule{Within: 24 * hour, SinceLast: 18 * hour, InSync: true}, true},
		"waits for a backup":     {PurgeSchedule{Within: 24 * hour, SinceLast: 21*hour - 1}, false},
		"but not for ever":       {PurgeSchedule{Within: 24 * hour, SinceLast: 21 * hour}, true},
		"the clock was set back": {PurgeSchedule{Within: 24 * hour, SinceLast: -1}, true},
		"has just failed":        {PurgeSchedule{Within: 24 * hour, SinceLast: 30 * hour, Failed: true}, false},
		"is retried":             {PurgeSchedule{Within: 24 * hour, SinceLast: 30 * hour, Failed: true, SinceFailed: hour}, true},
	} {
		if got := PurgeDue(c.schedule); got != c.want {
			t.Errorf("%s: got due %v, want %v", name, got, c.want)
		}
	}
}
