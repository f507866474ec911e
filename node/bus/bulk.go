package bus

import (
	"time"

	"tandem/shard/admit"
	"tandem/wire/textapi"
)

// Pace tells bulk jobs how much of the CPU they may take.
type Pace = Latest[textapi.CPU]

// BulkPause returns how long a bulk job must rest after a step, so that it yields to requests.
func BulkPause(pace Pace, worked time.Duration) time.Duration {
	return time.Duration(admit.Pause(pace.Load().BulkShare, int64(worked)))
}
