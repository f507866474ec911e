package bus

import (
	"testing"

	"tandem/shard"
	"tandem/wire"
)

// The simulator does not import wire, and runs shard.NewestVersion.
func TestTheSimulatorRunsTheProtocolThatWeShip(t *testing.T) {
	if shard.NewestVersion != wire.Most {
		t.Errorf("shard.NewestVersion is %d, want wire.Most, which is %d", shard.NewestVersion, wire.Most)
	}
}
