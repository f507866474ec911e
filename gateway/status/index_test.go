package status

import (
	"maps"
	"testing"
)

func TestBuildingIndexes(t *testing.T) {
	reports := []nodeReport{
		{Shards: []replicaStatus{{Building: map[string]float64{"email": 0.5, "group": 1}}, {}}},
		{Shards: []replicaStatus{{Building: map[string]float64{"email": 0}}}},
		{},
	}
	if got, want := buildingIndexes(reports, 2), map[string]float64{"email": 0.625, "group": 1}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
