package main

import (
	"cmp"
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"regexp"
	"runtime"
	"strconv"
	"strings"

	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/bcrypt"
	"golang.org/x/sync/semaphore"
)

// The cost of a new hash, as OWASP recommends it for Argon2id.
const (
	memoryKiB = 19 << 10
	passes    = 2
)

// The patterns refuse a key so short that wrong passwords would match it.
var (
	argon2Hash = regexp.MustCompile(`^(?:argon2)?\$argon2id\$v=19\$(m=\d+,t=[1-9]\d*,p=[1-9]\d*)\$(.+)\$(\S{16,})$`)
	pbkdf2Hash = regexp.MustCompile(`^\$?pbkdf2[-_](sha1|sha256|sha512)\$(?:i=)?(\d+)(?:,l=\d+)?\$(.+)\$(\S{16,}?)=*$`)

	digests = map[string]func() hash.Hash{"sha1": sha1.New, "sha256": sha256.New, "sha512": sha512.New}
)

var errUnknownHash = errors.New("the password's hash is not valid bcrypt, PBKDF2 or Argon2id, so it must be reset")

// hashSlots admits one hash for each of the process's CPUs. More would be no faster, and each takes memoryKiB.
var hashSlots = semaphore.NewWeighted(int64(runtime.GOMAXPROCS(0)))

// hashPassword returns an Argon2id hash in the PHC string format.
func hashPassword(ctx context.Context, password string) (string, error) {
	if err := hashSlots.Acquire(ctx, 1); err != nil {
		return "", err
	}
	defer hashSlots.Release(1)

	salt := []byte(rand.Text())
	key := argon2.IDKey([]byte(password), salt, passes, memoryKiB, 1, 32)
	encode := base64.RawStdEncoding.EncodeToString

	return fmt.Sprintf("$argon2id$v=19$m=%d,t=%d,p=1$%s$%s", memoryKiB, passes, encode(salt), encode(key)), nil
}

// verifyPassword checks a password against a hash from hashPassword or from "tandem import --from". Those of Django
// start with a name instead of a dollar sign.
func verifyPassword(ctx context.Context, stored, password string) (bool, error) {
	if err := hashSlots.Acquire(ctx, 1); err != nil {
		return false, err
	}
	defer hashSlots.Release(1)

	decode := base64.RawStdEncoding.DecodeString

	if m := argon2Hash.FindStringSubmatch(stored); m != nil {
		var memory, time uint32
		var threads uint8
		_, err := fmt.Sscanf(m[1], "m=%d,t=%d,p=%d", &memory, &time, &threads)
		salt, saltErr := decode(m[2])
		want, keyErr := decode(m[3])
		if cmp.Or(err, saltErr, keyErr) != nil {
			return false, errUnknownHash
		}

		got := argon2.IDKey([]byte(password), salt, time, memory, threads, uint32(len(want)))
		return subtle.ConstantTimeCompare(got, want) == 1, nil
	}

	if m := pbkdf2Hash.FindStringSubmatch(stored); m != nil {
		rounds, err := strconv.Atoi(m[2])
		salt, saltErr := decode(m[3])
		if stored[0] != '$' {
			salt, saltErr = []byte(m[3]), nil
		}
		want, keyErr := decode(m[4])
		if cmp.Or(err, saltErr, keyErr) != nil {
			return false, errUnknownHash
		}

		got, err := pbkdf2.Key(digests[m[1]], password, salt, rounds, len(want))
		return subtle.ConstantTimeCompare(got, want) == 1, err
	}

	stored, isPrehashed := strings.CutPrefix(strings.TrimPrefix(stored, "bcrypt$"), "bcrypt_sha256$")
	if isPrehashed {
		sum := sha256.Sum256([]byte(password))
		password = hex.EncodeToString(sum[:])
	}

	err := bcrypt.CompareHashAndPassword([]byte(stored), []byte(password))
	if err != nil && !errors.Is(err, bcrypt.ErrMismatchedHashAndPassword) {
		return false, errUnknownHash
	}

	return err == nil, nil
}
