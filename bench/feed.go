package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/client/httpapi"
	"tandem/internal/api"
)

// feedCommand is "bench feed": it measures the change feed on a cluster of its own.
type feedCommand struct {
	Rate     float64       `help:"Writes per second while latencies are measured." default:"2000"`
	Duration time.Duration `help:"Length of each measurement of latency." default:"10s"`
	Users    uint64        `help:"Number of users to create as fast as possible, with and without a consumer." default:"300000"`
	Delivery time.Duration `help:"Limit for the 99th percentile of the time from a write's acknowledgement to its delivery." default:"50ms"`
	Budget   time.Duration `help:"Latency that no request may exceed while a slow consumer reads the feed." default:"250ms"`
	Nodes    int           `help:"Number of nodes." default:"3"`
	rig.BinFlag
	Dir string `help:"The cluster's data directory (default: tandem-feed in the temporary directory)." type:"path"`
}

// maxFeedLag is the longest time after the last write's acknowledgement until a consumer must have received that write.
// A later delivery means that the consumer did not keep up.
const maxFeedLag = time.Second

// Help describes the method.
func (feedCommand) Help() string {
	return `The p99 from acknowledgement to delivery must be within --delivery. At the full write rate, a consumer
must have the last write within a second. A slow consumer must make no request late.`
}

// Run starts a cluster and prints the measurements. If one misses its target, Run returns the verdict as an error.
func (c feedCommand) Run(ctx context.Context) error {
	err := cmp.Or(
		rig.CheckRange("--rate", c.Rate, 1, 100_000),
		rig.CheckDuration("--duration", c.Duration, time.Second, 10*time.Minute),
		rig.CheckRange("--users", c.Users, 1, rig.MaxUsers),
		rig.CheckDuration("--delivery", c.Delivery, time.Nanosecond, rig.MaxWait),
		rig.CheckDuration("--budget", c.Budget, time.Nanosecond, rig.MaxWait),
		rig.CheckNodes(c.Nodes))
	if err != nil {
		return err
	}

	own, err := rig.Start(ctx,
		cluster.OwnSettings{Nodes: c.Nodes, Bin: c.Bin, Dir: rig.TempDir(c.Dir, "tandem-feed"), Direct: true})
	if err != nil {
		return err
	}
	defer own.End()

	s := feedSetup{url: own.URL, rate: c.Rate, count: uint64(c.Rate * c.Duration.Seconds())}

	fmt.Printf("%-28s %s\n", "indexes", load.EnabledIndexes(target.Service{URL: s.url}))

	alone, err := measureRequests(ctx, s, 1, false)
	if err != nil {
		return err
	}
	printFeedLatencies("writes, no consumer", alone)

	followed, delivery, err := measureDelivery(ctx, s, 2)
	if err != nil {
		return err
	}
	printFeedLatencies("writes, one consumer", followed)
	printFeedLatencies("acknowledgement to delivery", delivery)

	full, err := measureFullRate(ctx, s, c.Users)
	if err != nil {
		return err
	}
	fmt.Printf("%-28s %.0f writes/s without a consumer, %.0f with one, "+
		"which received the last write %v after its acknowledgement\n", "full rate",
		full.without, full.with, load.RoundDuration(full.lag))

	copied, took, err := measureCopy(s)
	if err != nil {
		return err
	}
	fmt.Printf("%-28s %d users in %v, %.0f users/s\n", "initial copy", copied, load.RoundDuration(took),
		float64(copied)/took.Seconds())

	slowed, err := measureRequests(ctx, s, 5, true)
	if err != nil {
		return err
	}
	printFeedLatencies("writes, 1 B/s consumer", slowed)

	var missed []check.Verdict
	miss := func(format string, limit time.Duration) {
		missed = append(missed, check.Verdict{Code: check.ExitBudget, Reasons: []string{fmt.Sprintf(format, limit)}})
	}
	if report.Quantile(delivery.sorted, 0.99) > c.Delivery {
		miss("the 99th percentile of the delivery time exceeds %v (--delivery)", c.Delivery)
	}
	if full.lag > maxFeedLag {
		miss("at the full write rate, the consumer was more than %v behind", maxFeedLag)
	}
	if slowed.failed > 0 || report.Quantile(slowed.sorted, 1) > c.Budget {
		miss("a write failed or exceeded %v while a slow consumer read the feed", c.Budget)
	}

	return check.Announce(missed)
}

func printFeedLatencies(name string, l feedLatencies) {
	fmt.Printf("%-28s %s; %d measured, %d failed\n", name, report.QuantilesText(l.sorted), len(l.sorted), l.failed)
}

// measureRequests returns the latencies of writes at --rate, optionally while a slow consumer reads the feed.
func measureRequests(ctx context.Context, s feedSetup, seed uint64, withSlowConsumer bool) (feedLatencies, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	if withSlowConsumer {
		if err := startSlowConsumer(ctx, s.url); err != nil {
			return feedLatencies{}, err
		}
	}

	writes, err := sendWrites(ctx, s, seed)

	return requestLatencies(writes), err
}

// measureDelivery returns the latencies of writes at --rate, and for each write the time from its acknowledgement until
// a consumer receives it. That time counts as 0 if the delivery comes first.
func measureDelivery(ctx context.Context, s feedSetup, seed uint64) (requests, delivery feedLatencies, err error) {
	c, err := startConsumer(s.url, true)
	if err != nil {
		return requests, delivery, err
	}
	defer c.stop()

	writes, err := sendWrites(ctx, s, seed)
	if err != nil {
		return requests, delivery, err
	}
	got, err := c.finish(time.Now())
	if err != nil {
		return requests, delivery, err
	}

	for _, w := range writes {
		arrived, delivered := got.arrivals[w.id]
		switch {
		case w.acked.IsZero():
		case !delivered:
			return requests, delivery, fmt.Errorf("the feed never delivered the acknowledged create of %s", w.id)
		default:
			delivery.sorted = append(delivery.sorted, max(0, arrived.Sub(w.acked)))
		}
	}
	slices.Sort(delivery.sorted)

	return requestLatencies(writes), delivery, nil
}

// fullRate is the result of creating users in batches as fast as the cluster allows.
type fullRate struct {
	without, with float64       // writes per second, without and with a consumer
	lag           time.Duration // from the last acknowledgement until the consumer had every write
}

func measureFullRate(ctx context.Context, s feedSetup, users uint64) (result fullRate, err error) {
	result.without, err = fillRate(ctx, s, 3, users)
	if err != nil {
		return result, err
	}

	c, err := startConsumer(s.url, false)
	if err != nil {
		return result, err
	}
	defer c.stop()

	result.with, err = fillRate(ctx, s, 4, users)
	if err != nil {
		return result, err
	}
	end := time.Now()
	got, err := c.finish(end)
	result.lag = max(0, got.last.Sub(end))
	if err == nil && uint64(got.writes) != users {
		return result, fmt.Errorf("the feed delivered %d of %d creates", got.writes, users)
	}

	return result, err
}

// fillRate creates the users of a seed in batches, and returns how many it created per second.
func fillRate(ctx context.Context, s feedSetup, seed, users uint64) (float64, error) {
	start := time.Now()
	err := load.Fill(ctx, target.Service{URL: s.url}, load.FillSettings{Seed: seed, Count: users})
	return float64(users) / time.Since(start).Seconds(), err
}

// measureCopy reads the copy of all users with which a feed can start. It returns the number of users and how long the
// copy took.
func measureCopy(s feedSetup) (users int, took time.Duration, err error) {
	gateway, err := httpapi.New(httpapi.Flags{Gateway: s.url}, 0)
	if err != nil {
		return 0, 0, err
	}

	start := time.Now()
	for batch, err := range httpapi.Follow(context.Background(), []httpapi.Client{gateway}, httpapi.FeedQuery{}) {
		if err = cmp.Or(err, batch.Broken); err != nil {
			return users, 0, fmt.Errorf("the feed's initial copy failed after %d users: %w", users, err)
		}
		for _, line := range batch.Lines {
			if line.Op == api.OpCopy {
				users++
			}
		}
	}

	return users, time.Since(start), nil
}

// feedWriters is the maximum number of writes in flight. If a write has to wait because of this limit, the wait counts
// as part of its latency.
const feedWriters = 256

// feedSetup is what all measurements of "bench feed" share.
type feedSetup struct {
	url   string
	rate  float64
	count uint64 // the number of writes in each measurement of latency
}

// feedWrite is the outcome of one create.
type feedWrite struct {
	id         string
	due, acked time.Time // the scheduled start, and the acknowledgement; acked is zero if the write failed
}

// feedLatencies are the results of one measurement.
type feedLatencies struct {
	sorted []time.Duration
	failed int
}

// sendWrites creates the users of a seed at a fixed rate, one per request, however long the responses take.
func sendWrites(ctx context.Context, s feedSetup, seed uint64) ([]feedWrite, error) {
	c := target.NewClient(target.Service{URL: s.url}, feedWriters, true, load.FillTimeout, time.Now())
	defer c.Close()

	writes := make([]feedWrite, s.count)
	schedule := rig.Schedule{Count: s.count, Rate: s.rate, MaxInFlight: feedWriters, Start: time.Now()}
	for turn := range rig.Pace(ctx, rig.RealClock, schedule) {
		go func() {
			defer turn.Done()

			create := workload.Operation{Kind: workload.OpCreate, User: workload.MakeUser(seed, turn.Number)}
			w := feedWrite{id: create.User.ID, due: turn.Due}
			if sample := target.Send(c, create, "", 0); sample.Status == http.StatusCreated {
				w.acked = c.Start.Add(sample.Done)
			}
			writes[turn.Number] = w
		}()
	}
	if err := rig.Interrupted(ctx); err != nil {
		return nil, fmt.Errorf("%w: the measurement is incomplete", err)
	}
	return writes, nil
}

// requestLatencies returns the time from each write's scheduled start to its acknowledgement.
func requestLatencies(writes []feedWrite) (l feedLatencies) {
	for _, w := range writes {
		if w.acked.IsZero() {
			l.failed++
		} else {
			l.sorted = append(l.sorted, w.acked.Sub(w.due))
		}
	}
	slices.Sort(l.sorted)

	return l
}
