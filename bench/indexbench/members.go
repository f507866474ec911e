package indexbench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/client/httpapi"
)

const (
	members = 30            // of each organization
	expiry  = 1_800_000_000 // only the members of organization 0 expire before it
)

// The accounts with even numbers form the tenants, and the others the organizations. Both are groups, so tenants are
// negative.
const (
	largeTenant  = -1 - iota // 20 % of the users
	mediumTenant             // 4 %
	smallTenant              // 1 %
	oldTenant                // 5 %, all in the older half
	otherTenant
)

// groupOf returns the tenant or the organization of account number i among total.
func groupOf(i, total uint64) int64 {
	switch {
	case i%2 == 1:
		return int64(i / (2 * members))
	case i%10 <= 2:
		return largeTenant
	case i%50 == 6, i%50 == 16:
		return mediumTenant
	case i%100 == 4:
		return smallTenant
	case i%10 == 8 && i < total/2:
		return oldTenant
	}
	return otherTenant
}

// memberOf returns the number of an organization's member k.
func memberOf(org, k uint64) uint64 { return 2*(org*members+k) + 1 }

// makeMember returns account number i among total. Its second team is shared with other organizations. Only the
// members of every tenth organization expire.
func makeMember(i, total uint64) workload.User {
	u := workload.MakeUser(load.DefaultSeed, i)
	u.Group = groupOf(i, total)

	expires := "null"
	if u.Group%10 == 0 {
		expires = fmt.Sprint(expiry - 2*members + i)
	}
	u.Attributes = fmt.Sprintf(`{"tenant":%d,"org":"org_%[1]x","teams":["team_%[1]x","topic_%d"],`+
		`"address":{"city":"city_%[1]x"},"username":"user%[3]d","serial":%[3]d,"expires":%s}`,
		u.Group, i%1000, i, expires)
	return workload.AsAccount(u)
}

// idOf returns the id of account number i.
func idOf(i uint64) string { return workload.MakeUser(load.DefaultSeed, i).ID }

// memberIDs returns the sorted ids of an organization's members.
func memberIDs(org uint64) (ids []string) {
	for k := range uint64(members) {
		ids = append(ids, idOf(memberOf(org, k)))
	}
	slices.Sort(ids)
	return ids
}

// createdAt returns the creation time of account number i. It is the same in all clusters, so that their orders are.
func createdAt(i uint64) string {
	return time.Date(2025, time.January, 1, 0, 0, int(i), 0, time.UTC).Format(time.RFC3339)
}

// fill creates or replaces the accounts from first to end-1.
func fill(ctx context.Context, s site, first, end uint64, account func(i uint64) workload.User) error {
	batches, ctx := errgroup.WithContext(ctx)
	batches.SetLimit(4)
	for from := first; from < end && ctx.Err() == nil; from += load.DefaultBatchSize {
		batches.Go(func() error {
			var lines bytes.Buffer
			to := min(from+load.DefaultBatchSize, end)
			for i := from; i < to; i++ {
				user, _ := json.Marshal(target.ToJSON(account(i))) // the attributes are valid
				fmt.Fprintf(&lines, `{"op":"replace","created":%q,"user":%s}`+"\n", createdAt(i), user)
			}
			return postUntilWritten(ctx, s, lines.Bytes(), int(to-from))
		})
	}
	return batches.Wait()
}

// postUntilWritten repeats a batch of n replaces until all succeed, because a busy cluster rejects some.
func postUntilWritten(ctx context.Context, s site, lines []byte, n int) (err error) {
	for range rig.Attempts(ctx, time.Now().Add(settle), load.RetryPause) {
		var results []httpapi.LineResult
		results, err = httpapi.PostBatch(s.gateway, bytes.NewReader(lines), n)
		for _, result := range results {
			err = cmp.Or(err, httpapi.LineError(result))
		}
		if err == nil {
			return nil
		}
	}
	return cmp.Or(rig.Interrupted(ctx), fmt.Errorf("create the accounts: %w", err))
}
