package store

import (
	"encoding/json"
	"fmt"

	"tandem/shard/walcheck"
)

// doubtsKey is the local key that lists, in JSON, the shards whose replicas are doubtful (rule R102).
const doubtsKey = "doubtful"

// RecordDoubts durably marks all shards as doubtful if the WAL's verdict says so. It returns the shards that are now
// doubtful, including those from an earlier start. It must be called before BeginLog, which makes the evidence
// obsolete.
func RecordDoubts(db DB, verdict walcheck.Verdict) (shards []int, err error) {
	if verdict.Doubtful {
		shards = Shards(db)
		return shards, SaveDoubts(db, shards)
	}

	value, err := GetLocal(db, doubtsKey)
	if value != nil && json.Unmarshal(value, &shards) != nil {
		err = fmt.Errorf("%w: its list of doubtful replicas is malformed: %q", ErrDataDir, value)
	}

	return shards, err
}

// SaveDoubts durably replaces the list of doubtful shards.
func SaveDoubts(db DB, shards []int) error {
	value, _ := json.Marshal(shards) // numbers always encode

	return PutLocal(db, doubtsKey, value)
}
