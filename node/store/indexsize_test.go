package store

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/linxGnu/grocksdb"

	"tandem/shard"
	"tandem/shard/index"
)

// The estimates from a sample must be close to what RocksDB makes of all users and their index records.
func TestSampleProjectsTheTableFiles(t *testing.T) {
	t.Parallel()
	const users = 3 * sampleUsers
	random := rand.NewChaCha8([32]byte{})
	names := strings.Fields("Ada Alan Barbara Edsger Frances Grace Hedy Leslie Niklaus Radia")

	for kind, newID := range map[string]func(n int) string{
		"UUIDs":   func(int) string { return uuid.Must(uuid.NewRandomFromReader(random)).String() },
		"numbers": func(n int) string { return fmt.Sprint("user-", n) },
	} {
		db, err := openForTest(Options{Data: t.TempDir(), Shards: 24, CacheMB: 8})
		mustDo(t, err)
		db, err = AddFamilies(db, []int{0, 1})
		mustDo(t, err)
		defer Close(db)

		family, reservations := db.families[0].Load().handle, db.families[1].Load().handle
		options := grocksdb.NewDefaultWriteOptions()
		defer options.Destroy()
		options.DisableWAL(true)

		var asJSON int
		for n := range users {
			name := names[random.Uint64()%10] + " " + names[random.Uint64()%10]
			user := shard.Record{Epoch: 1, LSN: uint64(n + 1), ID: newID(n), Name: name,
				Email: fmt.Sprintf("%s.%d@example.org", name, n), Group: int64(random.Uint64() % 100)}
			text, _ := json.Marshal(map[string]any{"id": user.ID, "name": name, "email": user.Email, "group": user.Group})
			asJSON += len(text)

			_, bucket := shard.ShardOf(testLayout, user.ID)
			key := shard.AppendKey(nil, bucket, user.ID)
			mustDo(t, db.rocks.PutCF(options, family, key, encodeValue(nil, &user)))
			mustDo(t, db.rocks.PutCF(options, family, append(AppendEmailPrefix(nil, shard.EmailHash(user.Email)), key[1:]...), nil))
			mustDo(t, db.rocks.PutCF(options, family, append(AppendGroupPrefix(nil, user.Group), key[1:]...), nil))

			reserved := shard.Record{Epoch: 1, LSN: user.LSN, ID: shard.ReservationID("email", user.Email), Name: user.ID, Group: 1}
			mustDo(t, db.rocks.PutCF(options, reservations, shard.AppendKey(nil, 0, reserved.ID), encodeValue(nil, &reserved)))
		}

		// Compact twice, because the first compaction only moves the flushed file to the last level.
		compact := grocksdb.NewCompactRangeOptions()
		defer compact.Destroy()
		compact.SetBottommostLevelCompaction(grocksdb.KForce)
		for range 2 {
			db.rocks.CompactRangeCFOpt(family, grocksdb.Range{}, compact)
			db.rocks.CompactRangeCFOpt(reservations, grocksdb.Range{}, compact)
		}

		var sample Sample
		scan := OpenScan(db, 0)
		mustDo(t, AddToSample(&sample, scan))
		CloseScan(scan)

		project := func(name string) uint64 {
			built, slot := index.Alone(name)
			records := IndexRecords(index.Derive(&built, testLayout, SampledUsers(&sample), nil))
			return TableBytes(records, FilterEntries(slot), func() {})
		}
		email, group := project("email"), project("group")
		files, _ := db.rocks.GetIntPropertyCF("rocksdb.live-sst-files-size", family)
		reserved, _ := db.rocks.GetIntPropertyCF("rocksdb.live-sst-files-size", reservations)

		for what, c := range map[string]struct {
			sampled, actual uint64
			tolerance       float64
		}{
			"the JSON":        {sample.JSON, uint64(asJSON), 0.02},
			"everything":      {TableBytes(sample.Users, 1, func() {}) + email + group, files, 0.15},
			"reservations":    {group + sampleUsers*shard.ReservationExtra, reserved, 0.15},
			"the email index": {email, IndexBytes(db, 0, shard.EmailIndex), 0.35}, // IndexBytes counts whole blocks
			"the group index": {group, IndexBytes(db, 0, shard.GroupIndex), 0.35},
		} {
			ratio := float64(c.sampled) * users / sampleUsers / float64(c.actual)
			t.Logf("%s, %s: %.2f (%.1f bytes per user)", kind, what, ratio, float64(c.actual)/users)
			if ratio < 1-c.tolerance || ratio > 1+c.tolerance {
				t.Errorf("%s: the projection of %s is %.2f times its actual %d bytes", kind, what, ratio, c.actual)
			}
		}
	}
}
