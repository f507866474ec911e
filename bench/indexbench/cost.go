package indexbench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/internal/api"
)

var errWrong = errors.New("wrong response")

// answer is what a query has returned.
type answer struct {
	path    string
	found   []string // the ids, or the body of a count
	sources []string // of the pages, without repetitions
}

// cost is the result of one side in one round.
type cost struct {
	ms   float64 // the servers' CPU time for one query
	last answer
}

// judgeSection measures both sides of each row in alternating rounds.
func judgeSection(ctx context.Context, c fieldsCommand, s section) (verdicts []check.Verdict, err error) {
	fmt.Println(s.title)
	for _, row := range s.rows {
		sides := [...]side{row.measured, row.against}
		rounds, err := rig.Rounds(1+c.Rounds, len(sides), func(_, i int) (cost, error) {
			return measureCPU(ctx, c, sides[i], max(row.callers, 1))
		})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", row.measured.name, err)
		}

		v, err := judgeRow(row, rounds[0][1:], rounds[1][1:]) // the first round only warms the caches
		if err != nil {
			return nil, err
		}
		for i := range v.Reasons {
			v.Reasons[i] = s.title + ": " + v.Reasons[i]
		}
		verdicts = append(verdicts, v)
	}
	return verdicts, nil
}

// judgeRow checks that both sides agree, and prints their costs, their sources and the ratio.
func judgeRow(row comparison, measured, against []cost) (check.Verdict, error) {
	var ms [2][]float64
	var sources [2][]string
	for round := range measured {
		if row.measured.users == row.against.users {
			if err := checkSame(measured[round].last, against[round].last); err != nil {
				return check.Verdict{}, err
			}
		}
		for i, one := range []cost{measured[round], against[round]} {
			ms[i] = append(ms[i], one.ms)
			sources[i] = union(sources[i], one.last.sources...)
		}
	}

	details := ""
	for i := range ms {
		details += fmt.Sprintf("%7.2f ms %-6s", report.Median(ms[i]), strings.Join(sources[i], "+"))
	}
	limit := row.factor + row.slackMs/report.Median(ms[1])
	return atMost(row.measured.name, details, limit, ratios(ms[0], ms[1])...), nil
}

func union(set []string, more ...string) []string {
	all := slices.Concat(set, more)
	slices.Sort(all)
	return slices.Compact(all)
}

func ratios(measured, baseline []float64) (byRound []float64) {
	for round := range measured {
		byRound = append(byRound, measured[round]/baseline[round])
	}
	return byRound
}

// measureCPU sends and checks queries for a tenth of --duration per caller. Each caller sends at least one.
func measureCPU(ctx context.Context, c fieldsCommand, s side, callers int) (cost, error) {
	client := target.NewClient(target.Service{URL: s.URL}, callers, true, target.PageTimeout, time.Now())
	defer client.Close()

	var running errgroup.Group
	answers := make([][]answer, callers)
	before := cluster.CPUTime(s.Plan.Dir)
	end := time.Now().Add(c.Duration / 10 * time.Duration(callers))
	for caller := range callers {
		running.Go(func() error {
			for more := true; more; more = len(answers[caller])*callers < c.Queries && time.Now().Before(end) {
				path, want := s.ask(rand.Uint64N(s.users / (2 * members)))
				got, err := readAnswer(client, path, s.allPages)
				if err = cmp.Or(rig.Interrupted(ctx), err, checkAnswer(got, want, s.mayScan)); err != nil {
					return fmt.Errorf("%s: %w", path, err)
				}
				answers[caller] = append(answers[caller], got)
			}
			return nil
		})
	}
	if err := running.Wait(); err != nil {
		return cost{}, err
	}

	used := cluster.CPUTime(s.Plan.Dir) - before
	all := slices.Concat(answers...)
	return cost{ms: 1000 * used.Seconds() / float64(len(all)), last: all[len(all)-1]}, nil
}

// readAnswer reads a count, a page, or all pages.
func readAnswer(c target.Client, path string, allPages bool) (answer, error) {
	got := answer{path: path}
	for next := c.URL + path; next != ""; {
		response, body, err := target.Fetch(c, http.MethodGet, next, target.PageTimeout)
		if err != nil {
			return got, err
		}
		got.sources = union(got.sources, response.Header.Get(api.SourceHeader))
		if strings.HasPrefix(path, "/api/user/count") {
			got.found = []string{string(body)}
			break
		}

		var users []struct{ ID string }
		if err = json.Unmarshal(body, &users); err != nil {
			return got, fmt.Errorf("%w: %w", errWrong, err)
		}
		for _, u := range users {
			got.found = append(got.found, u.ID)
		}
		if !allPages {
			break
		}
		next = target.NextPage(response)
	}
	return got, nil
}

// checkAnswer checks the source, and the ids if any are wanted. Unless the query has an order, want must be sorted.
func checkAnswer(got answer, want []string, mayScan bool) error {
	if !mayScan && !slices.Equal(got.sources, []string{"index"}) {
		return fmt.Errorf("%w: the source is %v, expected an index", errWrong, got.sources)
	}

	if !strings.Contains(got.path, "order_by") {
		got.found = slices.Sorted(slices.Values(got.found))
	}
	if want != nil && !slices.Equal(got.found, want) {
		return fmt.Errorf("%w: found %v, expected %v", errWrong, got.found, want)
	}
	return nil
}

// checkSame checks that the same query has the same result, whatever has served it.
func checkSame(a, b answer) error {
	if a.path == b.path && !slices.Equal(a.found, b.found) {
		return fmt.Errorf("%w: %s: found %.300s from %v, but %.300s from %v", errWrong, a.path, fmt.Sprint(a.found),
			a.sources, fmt.Sprint(b.found), b.sources)
	}
	return nil
}
