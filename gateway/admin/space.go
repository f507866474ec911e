package admin

import (
	"strings"

	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// ProjectSpace estimates the cluster's size from the samples of a survey, including the index or constraint that the
// request adds.
func ProjectSpace(survey IndexSurvey) api.IndexProjection {
	p := api.IndexProjection{Users: countUsers(survey)}
	space := shard.Space{Parts: map[string]uint64{}, Nodes: len(survey.Reports) + len(survey.Silent),
		Shards: survey.Shards}
	var sampled uint64
	for _, r := range survey.Reports {
		sampled += r.Sample.Users
		space.Parts[shard.EventsPart] += r.status.Events.Bytes
	}
	if sampled == 0 {
		return p
	}

	// The indexes and constraints, by name, and whether each exists already.
	enabled := map[string]bool{survey.adding: false}
	for _, index := range survey.Reports[0].Indexes {
		enabled[index.Name] = index.Enabled
	}
	for _, c := range survey.Unique.Constraints {
		enabled[c.Field+shard.UniqueSuffix] = c.State != api.ConstraintDropping
		if strings.TrimSuffix(c.Field, shard.IgnoreCase) == shard.EmailField && c.State == api.ConstraintVerified {
			space.EmailLookup = true
		}
	}

	// Scale the samples up to all users.
	for _, r := range survey.Reports {
		space.JSON += r.Sample.JSON * p.Users / sampled
		space.Users += replicasPerShard * r.Sample.Stored * p.Users / sampled
		for name := range enabled {
			if enabled[name] || name == survey.adding {
				space.Parts[name] += replicasPerShard * sampledBytes(r.Sample, name) * p.Users / sampled
			}
		}
	}

	p.JSONBytes, p.IndexBytes = space.JSON, space.Parts[survey.adding]
	p.TotalBytes, p.NeedsForce, p.Warning = shard.JudgeSpace(space)
	p.Ratio = float64(p.TotalBytes) / float64(max(1, p.JSONBytes))

	addsIndex := !enabled[survey.adding] && !strings.HasSuffix(survey.adding, shard.UniqueSuffix)
	p.NeedsForce = p.NeedsForce && addsIndex // a constraint, or an index that exists already, gets only the warning

	return p
}

// sampledBytes returns the size of an index or of a constraint's reservations, for the users of a sample.
func sampledBytes(sample textapi.IndexSample, name string) uint64 {
	field, isUnique := strings.CutSuffix(name, shard.UniqueSuffix)
	if !isUnique || sample.Users == 0 {
		return sample.Indexes[name]
	}

	// Start from one reservation for each user, which is a little larger than an entry of the group index. Then subtract
	// the users who need none, and add the further ones of users who need several.
	all := sample.Indexes[shard.IndexNames[shard.GroupIndex]] + sample.Users*shard.ReservationExtra
	return all - all*sample.Exempt[field]/sample.Users + all*sample.Further[field]/sample.Users
}
