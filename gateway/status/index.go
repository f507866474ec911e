package status

// buildingIndexes returns the mean progress of each index that some replica is still building, by name. Replicas that
// have not reported count as finished.
func buildingIndexes(reports []nodeReport, shards int) map[string]float64 {
	remaining := map[string]float64{}
	for _, report := range reports {
		for _, r := range report.Shards {
			for name, progress := range r.Building {
				remaining[name] += 1 - progress
			}
		}
	}

	done := map[string]float64{}
	for name, replicas := range remaining {
		done[name] = max(0, 1-replicas/float64(2*shards))
	}

	return done
}
