package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/client/httpapi"
	"tandem/internal/api"
)

// feedConsumer reads the change feed in the background, starting with the writes made after it connects.
type feedConsumer struct {
	finish func(end time.Time) (consumed, error) // waits until it has all writes that were acknowledged before end
	stop   context.CancelFunc
}

// consumed is what a consumer has received.
type consumed struct {
	writes   int
	arrivals map[string]time.Time // when each write arrived, by user id; only if recordArrivals was set
	last     time.Time            // when the last write arrived
}

// startConsumer starts a consumer, and returns once it has connected to the feed.
func startConsumer(url string, recordArrivals bool) (feedConsumer, error) {
	gateway, err := httpapi.New(httpapi.Flags{Gateway: url}, 0)
	if err != nil {
		return feedConsumer{}, err
	}

	ctx, stop := context.WithCancel(context.Background())
	connected, until := make(chan struct{}), make(chan time.Time, 1)
	var got consumed
	reader, reading := errgroup.WithContext(ctx)
	reader.Go(func() (err error) {
		got, err = consume(ctx, gateway, recordArrivals, connected, until)
		return err
	})

	select {
	case <-connected:
	case <-reading.Done():
		stop()
		return feedConsumer{}, reader.Wait()
	}

	finish := func(end time.Time) (consumed, error) {
		until <- end
		err := reader.Wait()
		return got, err
	}
	return feedConsumer{finish, stop}, nil
}

func consume(ctx context.Context, gateway httpapi.Client, recordArrivals bool, connected chan<- struct{},
	until <-chan time.Time) (consumed, error) {
	got := consumed{arrivals: map[string]time.Time{}}
	var end time.Time

	for batch, err := range httpapi.Follow(ctx, []httpapi.Client{gateway}, httpapi.FeedQuery{Since: "now", Follow: true}) {
		if err = cmp.Or(err, batch.Broken); err != nil { // a reconnect would distort the measurement
			return got, fmt.Errorf("the consumer failed after %d writes: %w", got.writes, err)
		}
		if batch.First {
			close(connected)
		}

		for _, line := range batch.Lines {
			if line.Op != api.OpCreate {
				continue
			}
			got.writes++
			got.last = time.Now()
			if recordArrivals {
				got.arrivals[line.User.ID] = got.last
			}
		}

		select {
		case end = <-until:
		default:
		}
		if batch.Checkpoint.CaughtUp && !end.IsZero() && batch.Checkpoint.Time.After(end) {
			break
		}
	}

	return got, nil
}

// startSlowConsumer requests a feed that starts with a copy of all users, and reads one byte per second until ctx ends.
func startSlowConsumer(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+api.FeedPath+"?follow=true", nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{}).RoundTrip(request)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return fmt.Errorf("the slow consumer's feed returned %s", response.Status)
	}

	go func() {
		defer response.Body.Close()
		for err := error(nil); err == nil && ctx.Err() == nil; time.Sleep(time.Second) {
			_, err = response.Body.Read(make([]byte, 1))
		}
	}()

	return nil
}
