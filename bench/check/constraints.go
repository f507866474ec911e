package check

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tandem/bench/load"
	"tandem/cli/dev"
	"tandem/shard"
	"tandem/shard/unique"
	"tandem/wire/textapi"
)

const (
	pageUsers      = 1000 // the most that LIST returns
	maxSharedShown = 10
)

// UniqueResult is the outcome of checking the unique constraints against the users.
type UniqueResult struct {
	Checked []string // the fields whose constraint is verified
	Skipped []string // the other constraints promise nothing about existing users
	Wrong   []string // some users that share a value, or why the check failed
}

// listedUser is a user in a node's response to LIST or GET.
type listedUser struct {
	ID, Email  string
	Group      int64
	Attributes json.RawMessage
	Epoch, LSN uint64
	Error      string
}

// holder is a version of a user that has a value, and the node that has listed it.
type holder struct {
	id, addr string
	version  shard.Position
}

// verifyUnique looks for users that share a value. Until the timeout, it tries again after an error.
func verifyUnique(locations map[int][]string, timeout time.Duration) UniqueResult {
	addrs := slices.Concat(slices.Collect(maps.Values(locations))...)
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)

	for deadline := time.Now().Add(timeout); ; time.Sleep(load.RetryPause) {
		var result UniqueResult
		var err error
		result.Checked, result.Skipped, err = askConstraints(addrs[0])
		if len(result.Checked) > 0 {
			result.Wrong, err = sharedValues(addrs, result.Checked)
		}

		if err == nil {
			return result
		}
		if time.Now().After(deadline) {
			result.Wrong = append(result.Wrong, "the unique constraints cannot be checked: "+err.Error())
			return result
		}
	}
}

// askConstraints returns the unique fields.
func askConstraints(addr string) (verified, others []string, err error) {
	list, err := dev.QueryJSON[struct {
		textapi.UniqueList
		Error string
	}](addr, "UNIQUE LIST")
	if err == nil && list.Error != "" {
		err = errors.New(list.Error)
	}

	for _, c := range list.Constraints {
		if c.State == shard.ConstraintStateNames[shard.Verified] {
			verified = append(verified, c.Field)
		} else {
			others = append(others, c.Field)
		}
	}

	return verified, others, err
}

// sharedValues reads the users of all leaders, and describes the first pairs that share a value of a field. Values may
// change hands meanwhile, so a pair counts only if the user that was read first is still unchanged afterwards.
func sharedValues(addrs, fields []string) (shared []string, err error) {
	var constraints []shard.Constraint
	for _, field := range fields {
		constraints = append(constraints, shard.Constraint{Field: field})
	}

	holders := map[string]holder{} // by the id of the value's reservation
	for _, addr := range addrs {
		for offset := 0; len(shared) < maxSharedShown; {
			users, err := listUsers(addr, offset)
			if err != nil {
				return shared, fmt.Errorf("%w: send LIST to %s: %w", errNodes, addr, err)
			}
			if len(users) == 0 {
				break
			}
			offset += len(users)

			for _, u := range users {
				record := shard.Record{Email: u.Email, Group: u.Group, Attributes: string(u.Attributes)}
				for _, v := range unique.Gained(constraints, &shard.Record{}, &record) {
					first, seen := holders[v.Reservation]
					switch {
					case v.Reservation == "":
						shared = append(shared, fmt.Sprintf("%s of user %s is not a string", v.Field, u.ID))
					case seen && first.id != u.ID && isUnchanged(first):
						shared = append(shared, fmt.Sprintf("users %s and %s have the same %s", first.id, u.ID, v.Field))
					default:
						holders[v.Reservation] = holder{u.ID, addr, shard.Position{Epoch: u.Epoch, LSN: u.LSN}}
					}
				}
			}
		}
	}

	return shared[:min(len(shared), maxSharedShown)], nil
}

// listUsers returns the next users of the shards that a node leads: as many as fit into one response.
func listUsers(addr string, offset int) (users []listedUser, err error) {
	for limit := pageUsers; ; limit /= 4 {
		line, err := dev.Query(addr, fmt.Sprintf("LIST %d %d", offset, limit))
		switch {
		case err != nil:
			return nil, err
		case strings.HasPrefix(line, "["):
			err = json.Unmarshal([]byte(line), &users)
			return users, err
		case !strings.Contains(line, "a smaller limit"):
			return nil, errors.New(strings.TrimSpace(line))
		}
	}
}

func isUnchanged(h holder) bool {
	u, err := dev.QueryJSON[listedUser](h.addr, "GET "+h.id)

	return err == nil && u.Error == "" && h.version == shard.Position{Epoch: u.Epoch, LSN: u.LSN}
}

// uniqueText formats a result for a terminal. It returns "" for a cluster without constraints.
func uniqueText(r UniqueResult) (text string) {
	switch {
	case len(r.Wrong) > 0:
		text = "unique      FAILED:\n  " + strings.Join(r.Wrong, "\n  ") + "\n"
	case len(r.Checked) > 0:
		text = "unique      no two users share a value of " + strings.Join(r.Checked, " or ") + "\n"
	}
	for _, field := range r.Skipped {
		text += "unique      " + field + " was not checked, because its constraint is not verified\n"
	}

	return text
}
