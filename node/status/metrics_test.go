package status

import (
	"strings"
	"testing"

	"tandem/internal/proc"
)

// The error for an invalid listen address names the flag.
func TestInvalidListenAddressNamesTheFlag(t *testing.T) {
	for _, address := range []string{"7500", "nowhere.invalid:1", "127.0.0.1:99999"} {
		err := ServeMetrics(address, nil, proc.Output{}, nil)
		if err == nil || !strings.Contains(err.Error(), "--metrics-listen") {
			t.Errorf("%s: got %v, want an error that names --metrics-listen", address, err)
		}
	}
}
