package cli

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"tandem/cli/backup"
	"tandem/cli/backup/manifest"
	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/internal/scratch"
	"tandem/shard"
	"tandem/wire/api"
)

// backupSummary is the result of "tandem backup DIR".
type backupSummary struct {
	Copied         int64    `json:"copied"`
	Changes        int64    `json:"changes"`
	RecopiedShards []int    `json:"recopiedShards"`
	Renewed        bool     `json:"renewed"`
	Pruned         bool     `json:"pruned"`
	Restorable     []period `json:"restorable"`
	Seconds        float64  `json:"seconds"`
}

// verifySummary is the result of "tandem backup verify".
type verifySummary struct {
	Incarnation string   `json:"incarnation"`
	Shards      int      `json:"shards"`
	Files       int      `json:"files"`
	Lines       int64    `json:"lines"`
	Bytes       int64    `json:"bytes"`
	Copying     bool     `json:"copying"` // the first copy, or the one after a gap, is not complete
	Restorable  []period `json:"restorable"`
	Problems    []string `json:"problems"`
}

// period is a span of times that can be restored, in a form that --at accepts.
type period struct {
	From  string `json:"from"`
	Until string `json:"until"`
}

func periodsOf(ranges []manifest.Range) []period {
	periods := []period{}
	for _, r := range manifest.Periods(ranges) {
		periods = append(periods, period{manifest.FormatTime(r.From), manifest.FormatTime(r.Until)})
	}

	return periods
}

// reportBackup prints the result of a backup that has finished.
func reportBackup(std command.Streams, flags command.SummaryFlags, summary backup.Summary, start time.Time) {
	text := command.TextOutput(std, flags)
	fmt.Fprintf(text, "%s copied and %s saved in %v\n", shard.Quantity(summary.Copied, "user"),
		shard.Quantity(summary.Changes, "change"), time.Since(start).Round(time.Millisecond))
	if len(summary.Recopied) > 0 {
		fmt.Fprintf(text, "copied again after a gap: shards %v\n", summary.Recopied)
	}
	if summary.Renewed {
		fmt.Fprintln(text, "took a new copy for --keep")
	}
	ranges := manifest.Periods(summary.Manifest.Ranges)
	if summary.Pruned {
		fmt.Fprintf(text, "pruned the times before %s\n", manifest.FormatTime(ranges[0].From))
	}
	printRanges(text, ranges[len(ranges)-1:])
	if len(ranges) > 1 {
		fmt.Fprintf(text, "  earlier periods: %d (\"backup verify\" lists them)\n", len(ranges)-1)
	}

	command.PrintSummary(std.Out, flags, backupSummary{Copied: summary.Copied, Changes: summary.Changes,
		RecopiedShards: append([]int{}, summary.Recopied...), Renewed: summary.Renewed, Pruned: summary.Pruned,
		Restorable: periodsOf(ranges), Seconds: command.SecondsSince(start)})
}

// reportVerified prints what the check of a backup has found.
func reportVerified(std command.Streams, flags command.SummaryFlags, report backup.Report) {
	text := command.TextOutput(std, flags)
	fmt.Fprintf(text, "cluster %s, %s\n%s, %s, %d bytes\n", report.Manifest.Incarnation,
		shard.Quantity(len(report.Manifest.Current), "shard"), shard.Quantity(report.Files, "intact file"),
		shard.Quantity(report.Lines, "line"), report.Bytes)
	printRanges(text, report.Intact)
	if len(report.Problems) == 0 && len(report.Intact) > 0 && !report.Manifest.Open {
		fmt.Fprintln(text, "later times cannot be restored yet, because the copy after a gap is not complete")
	}

	summary := verifySummary{Incarnation: report.Manifest.Incarnation, Shards: len(report.Manifest.Current),
		Files: report.Files, Lines: report.Lines, Bytes: report.Bytes, Copying: !report.Manifest.Open,
		Restorable: periodsOf(report.Intact), Problems: []string{}}
	for _, problem := range report.Problems {
		summary.Problems = append(summary.Problems, problem.Error())
	}
	command.PrintSummary(std.Out, flags, summary)
}

func printRanges(out io.Writer, ranges []manifest.Range) {
	if len(ranges) > 0 {
		fmt.Fprintln(out, "times that can be restored:")
	}
	for _, r := range manifest.Periods(ranges) {
		fmt.Fprintf(out, "  %v\n", r)
	}
}

// warnWithoutRetention prints a warning if a node retains no events, with the consequence for the command.
func warnWithoutRetention(gateway httpapi.Client, log io.Writer, consequence string) {
	_, overview, _ := httpapi.Status(gateway) // if this fails, the warning is just omitted

	var nodes []string
	for _, n := range overview.Nodes {
		if n.EventRetention == api.NoRetention && n.Leads+n.Backs > 0 {
			nodes = append(nodes, n.Name)
		}
	}

	if len(nodes) > 0 {
		fmt.Fprintf(log, "warning: no events are kept on %s, so %s\n", strings.Join(nodes, ", "), consequence)
	}
}

// warnIfInMemory prints a warning if a directory, which need not exist yet, is on a file system without a disk.
func warnIfInMemory(dir string, log io.Writer) {
	inMemory, err := scratch.InMemory(dir)
	for path := dir; err != nil && path != filepath.Dir(path); {
		path = filepath.Dir(path)
		inMemory, err = scratch.InMemory(path)
	}

	if inMemory {
		fmt.Fprintf(log, "warning: %s is in memory (tmpfs or ramfs), so the backup is lost when this machine or "+
			"container stops; choose a directory on a disk\n", dir)
	}
}
