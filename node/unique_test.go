package main

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"tandem/internal/host"
	"tandem/internal/slow"
	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/space"
	"tandem/shard/unique"
	"tandem/wire"
	"tandem/wire/peer"
)

// startUnique starts a cluster with a verified constraint on emails.
func startUnique(t *testing.T) []*bus.Wiring {
	wirings := startCluster(t)
	eventually(t, "the constraint exists", func() bool {
		return !strings.Contains(line(t, wirings[0], "UNIQUE CREATE email"), `"error"`)
	})
	for _, w := range wirings {
		eventually(t, "it is verified", func() bool { return strings.Contains(line(t, w, "UNIQUE LIST"), "verified") })
	}

	return wirings
}

// writeEmail reserves an email and writes it, as a gateway does.
func writeEmail(t *testing.T, wirings []*bus.Wiring, op shard.Op, id, email string, want shard.Result) {
	t.Helper()
	state := wirings[0].State.Load()
	known := unique.Known{Constraints: &state.Constraints, Views: state.Views}

	job, next := unique.Step(unique.Write(op, &shard.Record{ID: id, Email: email}), known, nil)
	for next.Kind != 0 {
		var replies []shard.Reply
		for _, r := range next.Requests {
			m := peer.RequestFrame(r.Shard, &r.Change)
			if next.Kind == unique.WriteUser {
				m.Kind, m.Op, m.Fields, m.Record.Email = wire.Write, op, shard.HasEmail, email
				_, _ = rand.Read(m.Request[:])
			}
			m.ID, m.Deadline = 2, host.Clock()+int64(10*time.Second)

			got := connect(t, wirings[shard.InitialView(testLayout, r.Shard).Leader]).askServed(m)
			if got.Kind != wire.Outcome {
				t.Fatalf("operation %d on %s: got %+v, want an outcome", op, id, got)
			}
			replies = append(replies, peer.OutcomeOf(got))
		}
		job, next = unique.Step(job, known, replies)
	}

	if next.Reply.Result != want {
		t.Fatalf("operation %d on %s: got %+v, want the result %d", op, id, next.Reply, want)
	}
}

// Only the backup replica's node purges, so it cannot rely on the leader's purge to sweep.
func TestAPurgeRemovesStaleReservations(t *testing.T) {
	slow.Test(t, "a purge waits 20 s for the old WAL segments to expire")
	t.Parallel()
	wirings := startUnique(t)

	// Shard 0 gets the reservations, and another shard the users.
	var emails, keys []string
	for len(emails) < 3 {
		email := rand.Text()
		id := shard.ReservationID("email", email)
		if s, _ := shard.ShardOf(testLayout, id); s == 0 {
			emails, keys = append(emails, email), append(keys, string(shard.AppendKey(nil, 0, id)[2:]))
		}
	}
	view := shard.InitialView(testLayout, 0)
	deleted := rand.Text()
	for leaderOf(deleted) != 2 { // not on the backup's node, whose manifest could keep a user's id
		deleted = rand.Text()
	}
	writeEmail(t, wirings, shard.Create, deleted, emails[0], shard.Created)
	writeEmail(t, wirings, shard.Create, "changed", emails[1], shard.Created)
	writeEmail(t, wirings, shard.Update, "changed", emails[2], shard.Updated)
	writeEmail(t, wirings, shard.Delete, deleted, "", shard.Deleted)

	if text := line(t, wirings[view.Leader], "WAL 0 1 1"); !strings.Contains(text, `"op":"reserve"`) {
		t.Errorf("WAL: got %s, want a reservation", text)
	}
	w := wirings[view.Backup]
	nodetest.AwaitRocksDB(t, &w.Storage)
	if err := store.FlushShard(w.DB, 0); err != nil {
		t.Fatal(err)
	}

	traces := map[string]string{"the deleted user's id": deleted, "its email's hash": keys[0], "an old hash": keys[1]}
	for what, text := range traces {
		if found := fmt.Sprint(nodetest.FilesContaining(w.Config.Data, text)); !strings.Contains(found, ".wal") {
			t.Fatalf("before the purge: got %s in %s, want it in the WAL", what, found)
		}
	}

	var report string
	eventually(t, "the purge ends", func() bool {
		report = line(t, w, "PURGE p1")
		return !strings.Contains(report, space.PurgeRunning)
	})
	for what, text := range traces {
		for _, path := range nodetest.FilesContaining(w.Config.Data, text) {
			// The manifest has the last key of each former table file, which can be a hash (see docs/internals/storage.md).
			if text == deleted || !strings.Contains(path, "MANIFEST") {
				t.Errorf("after the purge: got %s in %s", what, path)
			}
		}
	}

	// Table files may be compressed, so also check that they hold nothing but the live reservation.
	digest := line(t, w, "DIGEST 0")
	if !strings.Contains(report, space.PurgeDone) || !strings.Contains(digest, `"reservations":1,`) ||
		!store.TablesOf(w.DB, 0).Clean {
		t.Errorf("got the report %s and the digest %s, want a finished purge, clean files and 1 reservation", report, digest)
	}
	writeEmail(t, wirings, shard.Create, "other", emails[2], shard.Taken)
}

func TestASampleCountsTheUsersWithoutAUniqueValue(t *testing.T) {
	t.Parallel()
	wirings := startUnique(t)
	writeEmail(t, wirings, shard.Create, "ada", "ada@example.org", shard.Created)

	for command, want := range map[string]string{
		"INDEX SAMPLE":               `"exempt":{"email":0}`,
		"UNIQUE SAMPLE email":        `"exempt":{"email":0}`,
		"UNIQUE SAMPLE attributes.a": `"exempt":{"attributes.a":1,"email":0}`,
	} {
		eventually(t, command+" responds with "+want, func() bool {
			got := line(t, wirings[leaderOf("ada")], command)
			return strings.Contains(got, `"users":1,`) && strings.Contains(got, want)
		})
	}
	if got := line(t, wirings[0], "UNIQUE SAMPLE name"); !strings.Contains(got, "cannot be unique") {
		t.Errorf("an invalid field: got %s", got)
	}
}
