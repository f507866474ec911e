package soak

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/shard"
)

const (
	uniqueField = "attributes.login"
	residents   = 120  // for each shard
	nameBytes   = 4000 // so that a move or a rebuild takes seconds
	writePause  = 600 * time.Millisecond
)

// ledger is a drill's own account of the users. Each shard's users are created in order, and none is changed, so a
// number says which of them a copy has.
type ledger struct {
	before       int // users in each shard before the faults
	acknowledged [shards]atomic.Int64
	copies       map[string][shards]int // what has been seen on each node since its disk was last ruined
	snapshot     [shards]int            // what had been seen on a node when its snapshot was taken
	announced    map[int]int            // by shard, the users that the latest dry run promised to keep
}

// nthUser returns user n of shard s. Its name cannot be compressed.
func nthUser(s, n int) workload.User {
	for try := 0; ; try++ {
		id := fmt.Sprintf("u%d-%d-%d", s, n, try)
		if at, _ := shard.ShardOf(shard.Layout{Shards: shards}, id); at != s {
			continue
		}

		var seed [32]byte
		copy(seed[:], id)
		name := make([]byte, nameBytes*3/4)
		_, _ = rand.NewChaCha8(seed).Read(name) // it never fails
		return workload.User{ID: id, Name: base64.StdEncoding.EncodeToString(name), Email: id + "@example.org",
			Attributes: `{"login":"` + id + `"}`}
	}
}

// createUsers makes one attempt to create users. An earlier attempt may have created some.
func createUsers(d *drill, batch ...workload.User) error {
	results, err := target.PostWrites(d.http, "http://"+d.site.Plan.HTTP, "create", batch)
	for i, r := range results {
		if r.Status != http.StatusCreated && r.Status != http.StatusConflict {
			return fmt.Errorf("a create of %s gets %s", batch[i].ID, target.StatusLine(r.Status))
		}
	}
	return err
}

// keepWriting creates users in shard s until ctx ends.
func keepWriting(ctx context.Context, d *drill, s int) {
	for pause(ctx, writePause) {
		if n := int(d.ledger.acknowledged[s].Load()); createUsers(d, nthUser(s, n)) == nil {
			d.ledger.acknowledged[s].Store(int64(n + 1))
		}
	}
}

// takeCensus records the copies on the running nodes. It believes a node's count only if the node can produce the last
// of those users, and asks for no opinion on which copy is current.
func takeCensus(d *drill) {
	moves := slices.Contains([]string{whileAdding, whileDraining, whileReplacing, whileHealing}, d.story.activity)
	for name, m := range d.machines {
		if m.address == "" || m.stopped || m.paused || m.corrupt || m.unmounted {
			continue
		}
		replicas, err := dev.QueryJSON[[]struct{ Shard, Users, LSN int }](m.address, "SHARDS")
		if err != nil {
			continue
		}

		// A move gives up a copy for two better ones, so its users must outlive one ruined disk, but not two.
		before := d.ledger.copies[name]
		var seen [shards]int
		if d.story.ruins < 2 || !moves {
			seen = before
		}
		for _, r := range replicas {
			seen[r.Shard] = before[r.Shard]
			n := min(r.Users, int(d.ledger.acknowledged[r.Shard].Load()))
			if n <= seen[r.Shard] || r.LSN == 0 { // an incomplete snapshot has no LSN
				continue
			}
			last := nthUser(r.Shard, n-1)
			if response, _ := dev.Query(m.address, "GET "+last.ID); strings.Contains(response, last.Name) {
				seen[r.Shard] = n
			}
		}
		d.ledger.copies[name] = seen
	}
}

// announcements match a shard, and the number of its users that a dry run promises to keep. No number means none.
var announcements = []*regexp.Regexp{
	regexp.MustCompile(`Shard (\d+) would continue .* exactly (\d+) user`), // tandem accept-loss
	regexp.MustCompile(`(?m)^(\d+) +(\d+) +epoch`),                         // node accept-loss
	regexp.MustCompile(`(?m)^(\d+) +(?:db-\d+|none) +\S+ +(\d*)`),          // node recover
}

// announce records what a dry run has printed.
func announce(l *ledger, text string) {
	if strings.Contains(text, "lose their last writes") {
		for s := range shards {
			if _, known := l.announced[s]; !known {
				l.announced[s] = l.before
			}
		}
	}

	for _, pattern := range announcements {
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			s, _ := strconv.Atoi(match[1])
			l.announced[s], _ = strconv.Atoi(match[2])
		}
	}
}

// mustKeepAll reports whether the guarantees rule out any loss: no disk is ruined, or only one, and no leader has a
// reason to continue without a witness.
func mustKeepAll(s story) bool {
	witnessed := s.aloneAfter == "never" && !slices.Contains(s.faults, stepLeave)
	return s.ruins == 0 || (s.ruins == 1 && witnessed)
}

// judge compares the users that are left with the ledger, and returns how many acknowledged ones are lost.
func judge(l *ledger, left users, keepAll bool) (lost int, err error) {
	for s := range shards {
		acknowledged, kept := int(l.acknowledged[s].Load()), 0
		for n := range acknowledged {
			if want := nthUser(s, n); left[want.ID] == want {
				kept++
			}
		}
		if kept == acknowledged {
			continue
		}
		lost += acknowledged - kept

		var objections []string
		if keepAll {
			objections = append(objections, "each should have been on a disk that stayed intact")
		}
		for name, seen := range l.copies {
			if seen[s] > kept {
				objections = append(objections, fmt.Sprintf("the intact disk of %s had %d", name, seen[s]))
			}
		}
		if _, exists := left[nthUser(s, acknowledged).ID]; exists { // a dry run also counts the write without a response
			kept++
		}
		if promised, known := l.announced[s]; !known {
			objections = append(objections, "no dry run announced a loss")
		} else if promised > kept {
			objections = append(objections, fmt.Sprintf("the dry run promised %d", promised))
		}

		if len(objections) > 0 {
			err = errors.Join(err, fmt.Errorf("shard %d has %d of %d users, but %s", s, kept, acknowledged,
				strings.Join(objections, ", and ")))
		}
	}
	return lost, err
}
