package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"strconv"

	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/wire/api"
)

// Census has the id and the fingerprint of each user that was read from a cluster, by shard of the backup. Most of it
// is in temporary files, where the hashes of Pair.Seen and Pair.Whole take the place of the JSON.
type Census []spillFile

// Pair is a user as a census and the backup know it.
type Pair struct {
	User              // as in the backup; without JSON if the user did not exist then
	Seen  Fingerprint // as in the census, within the scope
	Whole Fingerprint // the same, with all that is outside it
	Scope
}

var errStopped = errors.New("the caller has ended the loop")

// Close removes the files of a census.
func (c Census) Close() { closeSpills(c) }

// TakeCensus returns a census of those users that a plan selects. The caller must close it.
func TakeCensus(plan Plan, users iter.Seq2[api.User, error]) (Census, error) {
	census := make(Census, len(plan.Sources))
	var hash []byte

	for user, err := range users {
		if err == nil && IsSelected(plan, user.ID) {
			seen, whole := FingerprintIn(plan.Scope, &user), FingerprintOf(&user)
			hash = strconv.AppendUint(hash[:0], seen.Fields, 16)
			hash = strconv.AppendUint(append(hash, ' '), whole.Fields, 16)
			err = writeSpill(&census[ShardOf(plan, user.ID)], User{ID: user.ID, JSON: hash, Created: seen.Created})
		}
		if err != nil {
			census.Close()
			return nil, err
		}
	}

	return census, nil
}

// TakeDigests is like TakeCensus, but keeps only the digest of each part.
func TakeDigests(plan Plan, users iter.Seq2[api.User, error]) (map[PartID]Digest, error) {
	found := map[PartID]Digest{}

	for user, err := range users {
		if err != nil {
			return nil, err
		}
		if IsSelected(plan, user.ID) {
			id := PartOf(plan, user.ID)
			found[id] = found[id].With(FingerprintOf(&user))
		}
	}

	return found, nil
}

// Compare yields each user of one shard that is in a census or in the backup, and removes that shard from the census.
// It holds one Part in memory, however many users the cluster has. An error ends the sequence.
func Compare(ctx context.Context, plan Plan, census Census, shard int) iter.Seq2[Pair, error] {
	return func(yield func(Pair, error) bool) {
		parts := census[shard : shard+1]
		if n := plan.Sources[shard].Parts; n > 1 {
			parts = make(Census, n)
			defer parts.Close()

			err := drainSpill(&census[shard], func(seen User) error {
				return writeSpill(&parts[partIndex(seen.ID, n)], seen)
			})
			if err != nil {
				yield(Pair{}, err)
				return
			}
		}

		for part, err := range Fold(ctx, plan, shard) {
			if err == nil {
				err = join(append(part.Users, part.Erased...), &parts[part.ID.Part], plan.Scope, yield)
			}
			if err != nil && err != errStopped {
				yield(Pair{}, err)
			}
			if err != nil {
				return
			}
		}
	}
}

// join yields each user that is in users or in a file of a census, once.
func join(users []User, counted *spillFile, scope Scope, yield func(Pair, error) bool) error {
	unseen := make(map[string]User, len(users))
	for _, user := range users {
		unseen[user.ID] = user
	}

	err := drainSpill(counted, func(seen User) error {
		wanted := unseen[seen.ID]
		wanted.ID = seen.ID
		first, second, _ := bytes.Cut(seen.JSON, []byte(" "))
		hash, err := strconv.ParseUint(string(first), 16, 64)
		whole, wholeErr := strconv.ParseUint(string(second), 16, 64)
		err = cmp.Or(err, wholeErr)
		pair := Pair{wanted, Fingerprint{hash, seen.Created}, Fingerprint{whole, seen.Created}, scope}
		if err == nil && !yield(pair, nil) {
			return errStopped
		}
		delete(unseen, seen.ID)

		return err
	})
	if err != nil {
		return err
	}

	for _, user := range users {
		if _, missing := unseen[user.ID]; missing && !yield(Pair{User: user, Scope: scope}, nil) {
			return errStopped
		}
	}

	return nil
}

// HadEarlier reports whether any file of a shard has a version of a user with the fields that it has in seen, within
// the scope.
func HadEarlier(ctx context.Context, plan Plan, shard int, seen map[string]Fingerprint) bool {
	for _, f := range manifest.Files(plan.Manifest) {
		if f.Shard != shard || len(seen) == 0 {
			continue
		}

		for line, err := range directory.Lines(plan.Dir, f, f.Lines) {
			if err != nil || ctx.Err() != nil {
				break // a damaged file proves nothing
			}
			value, found := seen[line.User.ID]
			if found && line.Op != api.OpDelete && value.Fields == FingerprintIn(plan.Scope, &line.User).Fields {
				return true
			}
		}
	}

	return false
}
