package backup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/internal/shell"
	"tandem/shard"
)

// A restore to a time trusts the dates that the shards' leaders gave their writes. A date is in doubt if it contradicts
// the order of the log, or the checkpoints between which the backup received it. Either of two clocks may be the wrong
// one, so the restore refuses every time that the doubt affects, and leaves the choice to the operator.

// maxPauses limits the memory of a dating.
const maxPauses = 1 << 16

// period is the times between two others, in ms since 1970, without those two.
type period struct{ after, before int64 }

// dating is what the dates of a shard's lines have shown so far.
type dating struct {
	latest int64    // the latest date
	behind bool     // the last line is dated well before latest
	pauses []period // where latest has leapt, as it does when a clock jumps ahead
	doubts []period

	// How many lines the state at the chosen time has, if the wrong clock was ahead and if it was behind.
	ifAhead, ifBehind int64
}

// CheckDates fails if a plan's time does not identify a state. The error says what can be restored instead.
func CheckDates(plan Plan) error {
	at := plan.At.UnixMilli()
	ifAhead, ifBehind := map[int]int64{}, map[int]int64{}
	var doubts []period
	var files []string

	for s, source := range plan.Sources {
		if _, chosen := plan.Lines[s]; chosen || source.Parts == 0 {
			continue
		}

		d, err := readDates(plan, s)
		if err != nil {
			return err
		}
		doubts = append(doubts, d.doubts...)
		if certainBefore(d.doubts, at) < at {
			ifAhead[s], ifBehind[s] = d.ifAhead, d.ifBehind
			files = append(files, source.File.Name())
		}
	}
	if len(files) == 0 {
		return nil
	}

	earlier := ""
	if t := time.UnixMilli(certainBefore(doubts, at)); !t.Before(plan.Range.From) {
		earlier = "\n  restore the nearest earlier time that is certain: --at " + manifest.FormatTime(t)
	}

	return fmt.Errorf("%s is ambiguous, because a wrong clock has dated writes in %s; nothing was written. You can:%s"+
		"\n  restore the latest state, without --at, or undo only users of other shards, with --id"+
		"\n  say how many lines of those files to use (zstdcat prints them), and check the result with --dry-run:"+
		"\n    if a node's clock was ahead, try %s\n    otherwise, try %s",
		manifest.FormatTime(plan.At), strings.Join(files, ", "), earlier, linesFlag(ifAhead), linesFlag(ifBehind))
}

// readDates examines the intact lines of a shard in a plan's range.
func readDates(plan Plan, s int) (dating, error) {
	source, span := plan.Sources[s], plan.Range.Spans[s]
	at := plan.At.UnixMilli()
	d := dating{ifAhead: span.First, ifBehind: span.First}
	if span.First == span.Last {
		return d, nil
	}

	run := directory.Run{Bytes: source.File.Bytes, Lines: span.Last}
	if source.Damage != nil {
		run = source.Damage.Head
		run.Lines = min(run.Lines, span.Last)
	}

	var read int64
	misdated := source.File.Misdated
	for line, err := range directory.LinesOf(plan.Dir, source.File, run) {
		if err != nil {
			return d, err
		}
		read++
		if read <= span.First {
			continue
		}
		for len(misdated) > 0 && misdated[0].Last < read {
			misdated = misdated[1:]
		}

		date := line.Time.UnixMilli()
		earliest, latest := date, date
		d = addDate(d, date, plan.Range)
		if len(misdated) > 0 && misdated[0].First <= read {
			earliest = min(date, misdated[0].Until.UnixMilli())
			latest = max(date, misdated[0].From.UnixMilli()+1)
			d.doubts = addDoubt(d.doubts, period{min(date-1, misdated[0].From.UnixMilli()),
				max(date, misdated[0].Until.UnixMilli())})
		}

		if earliest <= at {
			d.ifAhead = read
		}
		if latest <= at && d.ifBehind == read-1 {
			d.ifBehind = read
		}
	}

	// No line can be much later than the end of the range. Earlier releases did not record that as Misdated.
	return addDate(d, plan.Range.Until.Add(manifest.DateSlack).UnixMilli(), plan.Range), nil
}

// addDate returns a dating after one more line of a range.
func addDate(d dating, date int64, r manifest.Range) dating {
	const tolerated = shard.MaxSkew / int64(time.Millisecond)

	if d.behind { // the previous line may have been written at any time until this one
		d.doubts = addDoubt(d.doubts, period{d.latest - 1, max(date, d.latest)})
	}

	d.behind = date < d.latest-tolerated
	if d.behind { // or the lines with later dates were written at any time since the line before them
		doubt := period{date - 1, d.latest}
		if i := sort.Search(len(d.pauses), func(i int) bool { return d.pauses[i].before > date }); i < len(d.pauses) {
			doubt.after = min(doubt.after, d.pauses[i].after)
		}
		d.doubts = addDoubt(d.doubts, doubt)
	}

	if since := max(d.latest, r.From.UnixMilli()); date > since+tolerated {
		d.pauses = append(d.pauses[max(0, len(d.pauses)-maxPauses):], period{since, date})
	}
	d.latest = max(d.latest, date)

	return d
}

// addDoubt appends a period, joined with the last ones that it overlaps.
func addDoubt(doubts []period, p period) []period {
	n := len(doubts)
	for ; n > 0 && p.after < doubts[n-1].before && doubts[n-1].after < p.before; n-- {
		p = period{min(p.after, doubts[n-1].after), max(p.before, doubts[n-1].before)}
	}

	return append(doubts[:n], p)
}

// certainBefore returns the latest time up to at that is in no doubt. It reorders doubts.
func certainBefore(doubts []period, at int64) int64 {
	slices.SortFunc(doubts, func(a, b period) int { return cmp.Compare(b.after, a.after) })
	for _, p := range doubts {
		if p.after < at && at < p.before {
			at = p.after
		}
	}

	return at
}

// checkChosenLines fails unless each number in Plan.Lines ends a state of the plan's range.
func checkChosenLines(plan Plan) error {
	for s, lines := range plan.Lines {
		if s < 0 || s >= len(plan.Sources) {
			return fmt.Errorf("--lines: expected a shard from 0 to %d, found %d", len(plan.Sources)-1, s)
		}
		if span := plan.Range.Spans[s]; lines < span.First || lines > span.Last {
			return fmt.Errorf("--lines: expected %d to %d lines for shard %d, found %d", span.First, span.Last, s, lines)
		}
	}

	return nil
}

// linesFlag returns the flag that sets Choice.Lines.
func linesFlag(lines map[int]int64) string {
	var pairs []string
	for _, s := range slices.Sorted(maps.Keys(lines)) {
		pairs = append(pairs, fmt.Sprintf("%d=%d", s, lines[s]))
	}

	return "--lines " + shell.Word(strings.Join(pairs, ","))
}
