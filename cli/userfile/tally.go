package userfile

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tandem/cli/userfile/fields"
)

// Tally counts accounts by where their fields were found. Its keys have the syntax of --map.
type Tally struct {
	Accounts int            `json:"accounts"`
	ID       map[string]int `json:"id"`
	Name     map[string]int `json:"name"`
	Email    map[string]int `json:"email"`
	Password map[string]int `json:"password"`
	Blocked  int            `json:"blocked"`

	SecondFactor int `json:"secondFactor"`
}

// Count adds an account to a tally.
func Count(t *Tally, origin fields.Origin) {
	if t.Accounts == 0 {
		*t = Tally{ID: map[string]int{}, Name: map[string]int{}, Email: map[string]int{}, Password: map[string]int{}}
	}

	t.Accounts++
	if origin.IsBlocked {
		t.Blocked++
	}
	if origin.HasSecondFactor {
		t.SecondFactor++
	}
	for i, counts := range countsOf(t) {
		if source := origin.Sources[i]; source != "" {
			counts[source]++
		}
	}
}

// countsOf returns the counts in the order of fields.Traced.
func countsOf(t *Tally) [len(fields.Traced)]map[string]int {
	return [...]map[string]int{t.ID, t.Name, t.Email, t.Password}
}

// Describe returns a tally as lines of text.
func Describe(t Tally) (lines []string) {
	if t.Accounts == 0 {
		return nil
	}

	for i, counts := range countsOf(&t) {
		sources, total := ranked(counts)
		if len(sources) > 1 {
			for k, source := range sources {
				sources[k] = fmt.Sprintf("%s (%d)", source, counts[source])
			}
		}
		line := fmt.Sprintf("%-9s %d of %d", fields.Traced[i]+":", total, t.Accounts)
		if total > 0 {
			line += ", from " + strings.Join(sources, ", ")
		}
		lines = append(lines, line)
	}

	factors := "none found, but not every export shows second factors"
	if t.SecondFactor > 0 {
		factors = fmt.Sprintf("%d of %d had a second factor, which your login must enforce", t.SecondFactor, t.Accounts)
	}

	return append(lines, fmt.Sprintf("blocked:  %d of %d", t.Blocked, t.Accounts), "2FA:      "+factors)
}

// ranked returns the keys of counts, the most frequent first, and their sum.
func ranked(counts map[string]int) (keys []string, total int) {
	for _, n := range counts {
		total += n
	}
	byCount := func(a, b string) int { return cmp.Or(counts[b]-counts[a], strings.Compare(a, b)) }

	return slices.SortedFunc(maps.Keys(counts), byCount), total
}
