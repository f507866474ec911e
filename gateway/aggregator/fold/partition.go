package fold

import (
	"fmt"
	"strconv"
	"strings"
)

// MaxPartitions limits the number of aggregators.
const MaxPartitions = 1024

// Partition is one aggregator's share of a cluster: the shards s with s mod Count = Index.
type Partition struct{ Index, Count int }

func (p Partition) String() string { return strconv.Itoa(p.Index) + "/" + strconv.Itoa(p.Count) }

// Has reports whether a shard belongs to the partition.
func (p Partition) Has(shard int) bool { return shard%p.Count == p.Index }

// ParsePartition parses INDEX/COUNT.
func ParsePartition(text string) (Partition, error) {
	left, right, _ := strings.Cut(text, "/")
	index, indexErr := strconv.Atoi(left)
	count, countErr := strconv.Atoi(right)
	if indexErr != nil || countErr != nil || index < 0 || index >= count || count > MaxPartitions {
		return Partition{}, fmt.Errorf("expected INDEX/COUNT with 0 <= INDEX < COUNT <= %d, such as 0/3, found %q",
			MaxPartitions, text)
	}

	return Partition{index, count}, nil
}
