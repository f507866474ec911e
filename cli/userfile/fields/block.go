package fields

import (
	"cmp"
	"encoding/json/jsontext"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/cli/moment"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/systems"
	"tandem/wire"
)

// addBlock adds the attribute systems.BlockKey to an account that may not log in. A record without the system's main
// flag lifts no block.
func addBlock(user *Object, others, record []members.Member, l *Layout, rules Rules) []members.Member {
	if IsAmong(rules.Omit, systems.BlockKey) {
		user.Omitted = append(user.Omitted, systems.BlockKey)
		return others
	}

	var block jsontext.Value
	for i, column := range l.blocks {
		if column < 0 || members.IsEmpty(record[column].Value) {
			continue
		}

		end, blocks := readBlock(l.System.Blocks[i], members.Text(record[column].Value), record, rules)
		if blocks && end.IsZero() {
			block = jsontext.Value("true")
		} else if blocks && block == nil {
			block = members.Quote(wire.FormatTime(end.UnixMilli()))
		}
	}

	if block != nil {
		user.Origin.IsBlocked = true
		return append(others, members.Member{Name: systems.BlockKey, Value: block})
	}
	if len(l.blocks) > 0 && l.blocks[0] >= 0 {
		user.Cleared = append(user.Cleared, systems.BlockKey)
	}

	return others
}

// readBlock reports whether a flag's text blocks an account, and until when. What is not understood blocks without an
// end, which is also right for PostgreSQL's "infinity".
func readBlock(flag systems.Block, text string, record []members.Member, rules Rules) (end time.Time, blocks bool) {
	if text == systems.ZeroTime {
		return end, false
	}
	if flag.IsEnd {
		at, err := moment.ParseWritten(text, cmp.Or(rules.Zone, time.UTC), rules.DateOrder)
		if err != nil {
			return end, true
		}
		return at.Time, at.Time.UnixMilli() > 0
	}

	// The export does not say when it was made, so this end is the latest possible one.
	if i := members.Index(record, flag.SecondsLeft); i >= 0 && flag.SecondsLeft != "" {
		if left, err := time.ParseDuration(members.Text(record[i].Value) + "s"); err == nil {
			end = time.Now().Add(left)
		}
	}
	if truth, err := strconv.ParseBool(strings.TrimSuffix(text, ".0")); err == nil {
		text = strconv.FormatBool(truth)
	}

	return end, !strings.EqualFold(text, flag.Unless)
}

// KeepLockEnd returns an account's attributes with the stored end of its lock, if an earlier import has counted that
// from the same seconds. Counting them again would prolong the lock.
func KeepLockEnd(stored, given jsontext.Value) jsontext.Value {
	end, seconds := members.At(stored, systems.BlockKey), members.At(stored, systems.LockSecondsKey)
	bothEnd := end.Kind() == '"' && members.At(given, systems.BlockKey).Kind() == '"'
	if !bothEnd || seconds == nil || !slices.Equal(seconds, members.At(given, systems.LockSecondsKey)) {
		return given
	}

	all := members.Of(given)
	all[members.Index(all, systems.BlockKey)].Value = end

	return members.Object(all)
}
