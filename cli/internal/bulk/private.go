package bulk

import (
	"sync"

	"tandem/client/httpapi"
)

// MakePrivate makes several attributes private, and returns the error of each. Every change waits for the gateways'
// leases to end, so a few run at once.
func MakePrivate(c httpapi.Client, keys []string) []error {
	const maxAtOnce = 8 // the nodes record one change at a time, and must do so for each before its timeout

	errs := make([]error, len(keys))
	var changes sync.WaitGroup
	for i, key := range keys {
		if i%maxAtOnce == 0 {
			changes.Wait()
		}
		changes.Go(func() { errs[i] = httpapi.SetPrivate(c, key, true) })
	}
	changes.Wait()

	return errs
}
