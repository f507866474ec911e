package load

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/cli/dev"
)

// ReadBack is the result of reading all users back at the end of a run (the check phase). The count and the lists are
// only checked if every user could be read and no other client writes.
type ReadBack struct {
	Attempted    bool
	Unreadable   int    // the number of users that could not be read within Job.Settle
	Present      uint64 // the number of this run's users that exist
	Counted      bool   // Count is valid
	Count        uint64
	CountErr     error
	ListMismatch string                   // how the listed users differ from those read individually; "" if they agree
	Walked       bool                     // the complete list of users was fetched and compared
	Users        map[string]workload.User // the existing users by ID
}

const (
	countAttempts  = 3
	directPageSize = 1000
	pageRetries    = 20
	maxListedUsers = 200_000 // with more users than this, only a few pages of the list are checked
	offsetPageURL  = "%s/api/user?offset=%d&limit=100"
)

// getOperation returns the get that reads back the user with the given key.
func getOperation(w workload.Workload, key, _ uint64) (workload.Operation, uint64) {
	id := workload.MakeUser(w.Users, key).ID
	return workload.Operation{Kind: workload.OpGet, Key: key, User: workload.User{ID: id}}, 0
}

// countUsers requests the target's count of users and stores it in b. base is the number of users before the run. An
// unexpected count is requested again, because a write that timed out may still be in flight.
func countUsers(ctx context.Context, c target.Client, b ReadBack, base uint64, deadline time.Time) ReadBack {
	for range countAttempts {
		b.Count, b.CountErr = AwaitCount(ctx, c, deadline)
		b.Counted = b.CountErr == nil
		if !b.Counted || b.Count == base+b.Present {
			break
		}
		time.Sleep(RetryPause)
	}

	return b
}

// checkLists compares the target's list of users with the users in b. If b.Count is as expected, it first checks a few
// pages. It then checks the complete list, unless there are more than maxListedUsers users.
func checkLists(ctx context.Context, c target.Client, b ReadBack, base uint64) ReadBack {
	total := base + b.Present
	if b.CountErr == nil && b.Count == total && c.Direct == nil { // only a gateway has offsets
		b.ListMismatch = checkPages(ctx, c, b.Users, total)
	}

	if b.ListMismatch == "" && total <= maxListedUsers {
		b.ListMismatch = VerifyList(ctx, c, b.Users, base)
		b.Walked = ctx.Err() == nil
	}

	return b
}

// checkPages fetches pages at a few offsets, while no client is writing. Each page must have the length that total
// implies, and its users must equal those in users. checkPages returns the first mismatch, or "" if there is none or
// ctx ends.
func checkPages(ctx context.Context, c target.Client, users map[string]workload.User, total uint64) string {
	const limit = 100

	for _, offset := range []uint64{0, total / 3, total - min(total, limit/2), total} {
		path := fmt.Sprintf("/api/user?offset=%d&limit=%d", offset, limit)
		page, _, err := RetryPage(ctx, c, c.URL+path)
		if errors.Is(err, dev.ErrInterrupted) {
			return ""
		}
		if err != nil {
			return fmt.Sprintf("GET %s failed: %v", path, err)
		}

		if want := min(limit, total-offset); uint64(len(page)) != want {
			return fmt.Sprintf("GET %s lists %d users, expected %d (the total is %d)", path, len(page), want, total)
		}
		for _, u := range page {
			if read, ok := users[u.ID]; ok && read != u {
				return fmt.Sprintf("GET %s lists %+v, but a GET of that user returned %+v", path, u, read)
			}
		}
	}

	return ""
}

// VerifyList lists all users, by cursor if the service supports it. The list must contain each of users exactly once,
// and exactly wantOthers other users. VerifyList returns the mismatch, or "" if there is none or ctx ends.
func VerifyList(ctx context.Context, c target.Client, users map[string]workload.User, wantOthers uint64) string {
	url := c.URL + "/api/user?after=&limit=1000"
	if c.Unsupported.After {
		url = fmt.Sprintf(offsetPageURL, c.URL, 0)
	}

	listed := map[string]bool{}
	var others uint64
	var different int

	for after, more := "", true; more; {
		var page []workload.User
		var response *http.Response
		var err error
		if c.Direct != nil {
			page, err = target.ListDirect(ctx, c.Direct, after, directPageSize)
		} else {
			page, response, err = RetryPage(ctx, c, url)
		}
		if err != nil && ctx.Err() != nil {
			return ""
		}
		if err != nil {
			return fmt.Sprintf("listing all users failed: %v", err)
		}

		for _, u := range page {
			if listed[u.ID] {
				return fmt.Sprintf("user %s is listed twice", u.ID)
			}
			listed[u.ID], after = true, u.ID

			if want, ok := users[u.ID]; !ok {
				others++
			} else if want != u {
				different++
			}
		}

		switch {
		case c.Direct != nil:
			more = len(page) == directPageSize
		case c.Unsupported.After && len(page) > 0:
			url = fmt.Sprintf(offsetPageURL, c.URL, len(listed))
		default:
			url = target.NextPage(response)
			more = url != ""
		}
	}

	missing := 0
	for id := range users {
		if !listed[id] {
			missing++
		}
	}

	if missing == 0 && different == 0 && others == wantOthers {
		return ""
	}
	return fmt.Sprintf(
		"of %d users read by id, the list omits %d and differs for %d; it has %d other users, expected %d",
		len(users), missing, different, others, wantOthers)
}

// RetryPage is target.FetchPage with up to pageRetries retries.
func RetryPage(ctx context.Context, c target.Client, url string) ([]workload.User, *http.Response, error) {
	for retries := 0; ; retries++ {
		page, response, err := target.FetchPage(ctx, c, url)
		if err == nil || errors.Is(err, dev.ErrInterrupted) || retries == pageRetries {
			return page, response, err
		}
		time.Sleep(RetryPause)
	}
}

// AwaitCount requests the number of users until it succeeds or the deadline passes, and prints the first failure. It
// gives up immediately if retrying cannot help: on a missing token, or a wrong path prefix in the URL.
func AwaitCount(ctx context.Context, c target.Client, deadline time.Time) (uint64, error) {
	hasPathPrefix := strings.Count(c.URL, "/") > 2

	var s target.Sample
	for attempt := range rig.Attempts(ctx, deadline, RetryPause) {
		s = target.Send(c, workload.Operation{Kind: workload.OpCount}, "", 0)
		if !s.Failed && s.Wrong == "" {
			return s.Count, nil
		}

		denied := s.Status == http.StatusUnauthorized || s.Status == http.StatusForbidden
		if denied || s.Status == http.StatusNotFound && hasPathPrefix {
			break
		}
		if left := time.Until(deadline); attempt == 1 && left >= 0 && ctx.Err() == nil {
			dev.Warn("no valid response from %s (%s); retrying for %v (--settle)\n", c.URL, s.Err+s.Detail+s.Wrong,
				left.Round(time.Second))
		}
	}
	if err := rig.Interrupted(ctx); err != nil {
		return 0, err
	}

	kind := target.ErrUnreachable
	if s.Blame == cluster.OfGenerator {
		kind = cluster.ErrOwn
	}
	request := "GET " + c.URL + "/api/user/count"
	if c.Direct != nil {
		request = "count the users"
	}
	return 0, fmt.Errorf("%w: %s: %s", kind, request, target.WithBlame(s.Blame, s.Err+s.Detail+s.Wrong))
}
