package load

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/shutdown"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// ReadBack is what reading everything back has shown.
type ReadBack struct {
	Attempted    bool   // it was tried
	Unreadable   int    // users that could not be read in time
	Present      uint64 // users of this run that are there
	Counted      bool   // COUNT was asked and answered: every user could be read and nobody else writes
	Count        uint64 // what it says then
	CountErr     error  // why it says nothing
	ListMismatch string // how the list of all users differs from what was read; "" if it does not
	Walked       bool
	Users        map[string]workload.User // the users that are there
}

const (
	RetryPause = 100 * time.Millisecond
	walkLimit  = 200_000 // users up to which all are listed in the end
	walkTries  = 20
	walkPage   = "%s/api/user?offset=%d&limit=100" // where there are no cursors
)

// CountResult is the count of all users, or why there is none.
type CountResult struct {
	Count uint64
	Err   error
}

// counting is a count that is asked for again and again.
type counting struct {
	c     target.Client
	until time.Time
	told  bool // that no good answer has come at once
	asked target.Sample
	found CountResult
	ended bool
}

// countStages are a try at a count. The list never changes.
var countStages = []func(counting) counting{askCount, judgeCount}

// AwaitCount asks for the count until it is answered, or until a time, and says when that does not come at once.
// Behind a path that leads nowhere, or without a token that is asked for, it never does.
func AwaitCount(c target.Client, until time.Time) CountResult {
	n := counting{c: c, until: until}
	for {
		for _, stage := range countStages {
			n = stage(n)
		}
		if n.ended {
			return n.found
		}
		time.Sleep(RetryPause)
	}
}

// askCount asks for the count once.
func askCount(n counting) counting {
	n.asked = target.Send(n.c, workload.Operation{Kind: workload.OpCount}, "", 0)
	n.asked.Err += n.asked.Detail // is only shown here; elsewhere failures are counted by it
	return n
}

// judgeCount decides whether an answer ends the counting, and tells of the first that does not.
func judgeCount(n counting) counting {
	s := n.asked
	if n.ended = !s.Failed && s.Wrong == ""; n.ended {
		n.found.Count = s.Count
		return n
	}
	class := target.ErrUnreachable
	if s.Blame == cluster.OfGenerator {
		class = cluster.ErrOwn
	}
	shut := s.Status == http.StatusUnauthorized || s.Status == http.StatusForbidden // --token may be missing
	switch nowhere := shut || s.Status == http.StatusNotFound && strings.Count(n.c.URL, "/") > 2; {
	case shutdown.Requested(n.c.Early):
		n.ended, n.found.Err = true, cluster.ErrInterrupted
	case nowhere || time.Now().After(n.until):
		why := target.WithBlame(s.Blame, s.Err+s.Wrong)
		n.ended, n.found.Err = true, fmt.Errorf("%w: GET %s/api/user/count: %s", class, n.c.URL, why)
	case !n.told:
		n.told = true
		cluster.Tell("bench: no good answer at %s (%s); trying on for %v (--settle)\n", n.c.URL, s.Err+s.Wrong,
			time.Until(n.until).Round(time.Second))
	}
	return n
}

// backRead is a run that is being read back.
type backRead struct {
	c          target.Client
	j          Job
	w          workload.Workload
	made, base uint64 // users that the run has created, and that were there before it
	until      time.Time
	samples    chan<- target.Sample
	found      ReadBack
}

// backStages read a run back, one after the other. The list never changes.
var backStages = []func(backRead) backRead{readUsers, countBack, readPages, walkBack}

// readBack reads every user of a run, again if it must until the time to settle is over, then asks for their count and
// lists them all.
func readBack(b backRead) ReadBack {
	b.until, b.found = time.Now().Add(b.j.Settle), ReadBack{Attempted: true, Users: map[string]workload.User{}}
	for _, stage := range backStages {
		b = stage(b)
	}
	return b.found
}

// readUsers reads every user.
func readUsers(b backRead) backRead {
	keys := numbers(b.w.Records + b.made)
	reading := phase{Name: workload.PhaseCheck, Closed: min(Workers, b.j.Connections), Workload: b.w,
		Next: func(w workload.Workload, key, _ uint64) (workload.Operation, uint64) {
			return workload.Operation{Kind: workload.OpGet, Key: key,
				User: workload.User{ID: workload.MakeUser(w.Users, key).ID}}, 0
		}}
	// without places, so that what is left comes after every sample
	own, left := make(chan target.Sample), make(chan []uint64)
	go persist(generator{b.c, b.j.Clock, own}, reading, keys, b.until, left)
	for reads := true; reads; {
		select {
		case s := <-own:
			if b.samples <- s; !s.Failed && s.Status == http.StatusOK {
				b.found.Users[s.Read.ID] = s.Read
			}
		case keys = <-left:
			reads = false
		}
	}
	b.found.Unreadable, b.found.Present = len(keys), uint64(len(b.found.Users))
	return b
}

// isKnown says that every user could be read and nobody else writes, so that counts and lists can be judged.
func isKnown(b backRead) bool { return b.found.Unreadable == 0 && !b.j.Shared }

// countBack asks for the count of all users.
func countBack(b backRead) backRead {
	for try := 0; try < 3 && isKnown(b); try++ { // a write that was given up may still be on its way
		t := AwaitCount(b.c, b.until)
		b.found.Counted, b.found.Count, b.found.CountErr = t.Err == nil, t.Count, t.Err
		if t.Err != nil || t.Count == b.base+b.found.Present {
			break
		}
		time.Sleep(RetryPause)
	}
	return b
}

// readPages lists some pages, if their users are known and counted.
func readPages(b backRead) backRead {
	if isKnown(b) && b.found.CountErr == nil && b.found.Count == b.base+b.found.Present {
		b.found.ListMismatch = checkPages(b.c, b.found.Users, b.found.Count)
	}
	return b
}

// walkBack lists all users, if they are known and not too many.
func walkBack(b backRead) backRead {
	if isKnown(b) && b.base+b.found.Present <= walkLimit && b.found.ListMismatch == "" {
		b.found.ListMismatch = VerifyList(b.c, b.found.Users, b.base)
		b.found.Walked = !shutdown.Requested(b.c.Early)
	}
	return b
}

// checkPages lists pages at some offsets while nothing is written, and returns what is wrong with them: a page is as
// long as it can be, and its users are those that were read.
func checkPages(c target.Client, users map[string]workload.User, all uint64) string {
	const limit = 100
	for _, offset := range []uint64{0, all / 3, all - min(all, limit/2), all} {
		path, want := fmt.Sprintf("/api/user?offset=%d&limit=%d", offset, limit), min(limit, all-offset)
		page, _, err := target.FetchPage(c, c.URL+path)
		for tries := 0; err != nil && !errors.Is(err, cluster.ErrInterrupted) && tries < walkTries; tries++ {
			time.Sleep(RetryPause)
			page, _, err = target.FetchPage(c, c.URL+path)
		}
		if errors.Is(err, cluster.ErrInterrupted) {
			return ""
		}
		if err != nil {
			return fmt.Sprintf("GET %s was not answered: %v", path, err)
		}
		if uint64(len(page)) != want {
			return fmt.Sprintf("GET %s lists %d users, expected %d of %d", path, len(page), want, all)
		}
		for _, u := range page {
			if read, ours := users[u.ID]; ours && read != u {
				return fmt.Sprintf("GET %s lists %+v, which was read as %+v", path, u, read)
			}
		}
	}
	return ""
}

// VerifyList lists all users, by cursor if there are any, and returns how that differs from the users that must be
// there, and others of which there are so many.
func VerifyList(c target.Client, users map[string]workload.User, others uint64) string {
	met, strangers, differ := map[string]bool{}, uint64(0), 0
	url, tries := c.URL+"/api/user?after=&limit=1000", 0
	if c.Unsupported.After {
		url = fmt.Sprintf(walkPage, c.URL, 0)
	}
	for url != "" {
		page, answer, err := target.FetchPage(c, url)
		if errors.Is(err, cluster.ErrInterrupted) { // which is no fault of the target
			return ""
		}
		if err != nil {
			if tries++; tries > walkTries {
				return fmt.Sprintf("the walk over all users could not be ended: %v", err)
			}
			time.Sleep(RetryPause)
			continue
		}
		if tries, url = 0, target.NextPage(answer); c.Unsupported.After && len(page) > 0 {
			url = fmt.Sprintf(walkPage, c.URL, len(met)+len(page))
		}
		for _, u := range page {
			want, ours := users[u.ID]
			if met[u.ID] {
				return fmt.Sprintf("user %s is listed twice", u.ID)
			}
			met[u.ID] = true
			if !ours {
				strangers++
			} else if want != u {
				differ++
			}
		}
	}
	missing := 0
	for id := range users {
		if !met[id] {
			missing++
		}
	}
	if missing > 0 || strangers != others || differ > 0 {
		return fmt.Sprintf("of %d users that were read back %d are not listed and %d differ; %d other users are listed, %d were there before", len(users), missing, differ, strangers, others)
	}
	return ""
}
