package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/internal/slow"
	"tandem/wire/textapi"
)

// withEmails creates a constraint on emails, and then n users.
func (c *testCluster) withEmails(n int) []workload.User {
	c.t.Helper()
	c.checkEmails()

	return c.addEmails("first", n)
}

func (c *testCluster) addEmails(prefix string, n int) (users []workload.User) {
	c.t.Helper()
	for i := range n {
		id := fmt.Sprint(prefix, i)
		users = append(users, workload.User{ID: id, Name: "Ada", Email: id + "@example.org"})
	}
	c.createAll(c.t, users)

	return users
}

// checkEmails creates the constraint, or repeats its check, and waits until it is verified.
func (c *testCluster) checkEmails() {
	c.t.Helper()
	awaitText(c.t, "the constraint", func() (string, error) {
		return dev.Query(c.plan.Addrs[0], "UNIQUE CREATE email")
	}, `{"revision"`)
	c.awaitConstraint(isVerified)
}

func isVerified(u textapi.Constraint) bool { return u.State == "verified" }

// awaitConstraint waits until db-2 reports a constraint that satisfies a condition.
func (c *testCluster) awaitConstraint(holds func(textapi.Constraint) bool) textapi.Constraint {
	c.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		list, err := dev.QueryJSON[textapi.UniqueList](c.plan.Addrs[2], "UNIQUE LIST")
		if i := slices.IndexFunc(list.Constraints, holds); i >= 0 {
			return list.Constraints[i]
		}
		if time.Now().After(end) {
			c.t.Fatalf("got the constraints %+v, %v", list, err)
		}
	}
}

// refusesDuplicates checks that no new user can take the email of one of the users.
func (c *testCluster) refusesDuplicates(users []workload.User) {
	c.t.Helper()
	for _, u := range users {
		u.ID, u.Email = "copy-of-"+u.ID, strings.ToUpper(u.Email)
		c.eventually(http.StatusConflict, "POST", "/api/user", userJSON(u))
	}
}

// holdsConstraint is refusesDuplicates, followed by the checks of "bench verify".
func (c *testCluster) holdsConstraint(users []workload.User) {
	c.t.Helper()
	c.refusesDuplicates(users)

	r := check.Replicas(cluster.Addresses(c.plan), patience)
	if len(check.ReplicaFailures(r)) > 0 || len(r.Unique.Checked) != 1 || r.Users != uint64(len(users)) {
		c.t.Fatalf("got %+v, want %d users with unique emails on equal replicas", r, len(users))
	}
}

// passEmailOn deletes the first user of a shard on db-0 and db-1, and gives its email to a new user on db-2.
func (c *testCluster) passEmailOn(users []workload.User) (former, heir workload.User) {
	c.t.Helper()
	former, heir = c.usersOf(users, 0)[0], c.usersOf(named("heir", "Eve", 50), 2)[0]
	heir.Email = former.Email
	c.eventually(http.StatusNoContent, "DELETE", "/api/user/"+former.ID, "")
	c.eventually(http.StatusCreated, "POST", "/api/user", userJSON(heir))

	return former, heir
}

// resolveAfterLoss expects a loss to have undone the delete of passEmailOn, which keeps the check from finishing.
func (c *testCluster) resolveAfterLoss(users []workload.User, heir workload.User) {
	c.t.Helper()
	c.settle()
	c.awaitConstraint(func(u textapi.Constraint) bool {
		conflicts := slices.ContainsFunc(u.Walks, func(w textapi.Walk) bool { return w.Done && w.Conflicts > 0 })
		return u.State == "checking" && u.AfterLoss && conflicts
	})

	c.eventually(http.StatusNoContent, "DELETE", "/api/user/"+heir.ID, "")
	c.checkEmails()
	c.holdsConstraint(users)
}

func TestReservationsSurviveAWitnessARebuildAScrubAndAMove(t *testing.T) {
	t.Parallel()
	// The test wipes db-0, which is safe only if no failover has left its backups out of sync.
	c := startScrubbing(t, planWithoutFailover(t, scrubLayout.Nodes))
	users := c.withEmails(20)

	// Some of these reservations are stored only by db-0 and by its witness db-2.
	c.stop(1)
	users = append(users, c.addEmails("witnessed", 20)...)
	c.kill(0)
	c.wipe(0)
	c.start(1)
	c.refusesDuplicates(users)

	c.start(0)
	c.settle()
	for since, end := time.Now(), time.Now().Add(patience); !c.scrubbedSince(since); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the replicas were not scrubbed")
		}
	}
	c.holdsConstraint(users)

	addr := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	c.change(cluster.Change{Action: "replace", Node: "db-1", Name: "db-3", Address: addr})
	join := slices.Concat([]string{"env"}, c.plan.Env, cluster.JoinCommand(c.plan, "db-3", addr, "db-0="+c.plan.Addrs[0]))
	c.processes = append(c.processes, c.launch("db-3", join))
	c.awaitNodes([]string{"db-0", "db-2", "db-3"})
	c.holdsConstraint(users)

	awaitText(t, "the drop", func() (string, error) { return dev.Query(addr, "UNIQUE DROP email") }, `{"revision"`)
	for _, addr := range cluster.Addresses(c.plan) {
		awaitText(t, "the sweep", func() (string, error) {
			shards, err := dev.Query(addr, "SHARDS")
			return fmt.Sprint("reservations: ", strings.Contains(shards, "reservations"), shards), err
		}, "reservations: false")
	}
	users[0].ID = "twin"
	c.eventually(http.StatusCreated, "POST", "/api/user", userJSON(users[0]))
}

func TestReservationsAreCheckedAfterALostStore(t *testing.T) {
	slow.Test(t, "a variation of TestStatusShowsTheCheckAfterARecovery")
	t.Parallel()
	c := startWithoutWitnesses(t, planSmall(t, 3))
	users := c.withEmails(20)
	c.settle()

	c.kill(1)
	users = append(users, c.addEmails("late", 20)...)
	_, heir := c.passEmailOn(users)
	c.kill(0)
	c.wipe(0)
	c.relaunch(0)
	c.relaunch(1)
	c.awaitAdvice("`tandem accept-loss --shards 0,3 --dry-run`")

	c.stop(0) // the offline command of earlier releases works too
	nodeCommand(t, []string{"accept-loss", "--data", c.dataDirs()[0]}, 0, "takes the place")
	c.relaunch(0)
	c.resolveAfterLoss(append(c.usersOf(users[20:], 1, 2), users[:20]...), heir)
}

// One copy is corrupt and the other is lost. The test follows the advice, which is to salvage the corrupt one.
func TestReservationsAreCheckedAfterASalvage(t *testing.T) {
	slow.Test(t, "a variation of TestStatusShowsTheCheckAfterARecovery")
	t.Parallel()
	c := startSmall(t, 3)
	users := c.withEmails(40)
	before := c.awaitConstraint(isVerified)
	c.settle()
	c.flushAndKillNodes()

	corruptTables(t, c.dataDirs()[0], func(int64) int64 { return 20 })
	c.wipe(1)
	c.relaunch(0)
	c.relaunch(2)
	c.awaitAdvice("shards [0 3] are corrupt on this node",
		"start db-1 with its data; only if that is gone for good, stop db-0, run `tandem-node accept-loss --data DIR --shards 0,3")

	c.stop(0)
	nodeCommand(t, []string{"accept-loss", "--data", c.dataDirs()[0], "--shards", "0,3"}, 0, "the loss is accepted")
	c.relaunch(0)
	c.relaunch(1)
	c.settle()
	c.awaitConstraint(func(u textapi.Constraint) bool { return isVerified(u) && u.Since > before.Since })
	c.forgetLostWrites()
	c.readAll(t, c.usersOf(users, 1, 2))

	left, _ := c.sort(t, users, http.StatusNotFound)
	c.holdsConstraint(left)
}

func TestReservationsAreCheckedAfterARecovery(t *testing.T) {
	slow.Test(t, "a variation of TestStatusShowsTheCheckAfterARecovery")
	t.Parallel()
	c := startSmall(t, 3)
	users := c.withEmails(20)
	copies := []string{c.coldCopy(0), c.coldCopy(1)}

	users = append(users, c.usersOf(c.addEmails("late", 20), 1, 2)...)
	_, heir := c.passEmailOn(users)
	c.settle()
	c.restore(append(copies, c.coldCopy(2)))

	nodeCommand(t, recoverArgs(c.dataDirs()), 0)
	c.launchNodes()
	c.resolveAfterLoss(users, heir)
}
