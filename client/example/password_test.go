package main

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// The fixed hashes were made with Python's bcrypt, hashlib and argon2-cffi.
func TestVerifyPassword(t *testing.T) {
	const argon = "$argon2id$v=19$m=64,t=2,p=2$9LJmI/m5HWiYtxtpd/2uqg$0l4e6NgAkLUYaFaTWwUvOw"
	own, err := hashPassword(t.Context(), "open sesame")
	if err != nil {
		t.Fatal(err)
	}

	for _, stored := range []string{
		own, argon, "argon2" + argon,
		"$2b$04$ZYESwmxqGYPaaSsAdoIufO0eSg3c4LHHJA/IvM2FKg1rPl3ndTGX2",
		"bcrypt_sha256$$2b$04$j2AnDv4nGS6qLWjuMk4XRec4.oEg7R2ZFi6Mjr5xR5JnsnED43c52",
		"pbkdf2_sha256$100$seasalt$N3hcTpanL2XFFPYbiPDkpU53R8FhXao+PBDH3qYppOY=",
		"$pbkdf2-sha512$i=100,l=32$c2Vhc2FsdA$JfobZ38jg9xcTWWglvaCOel6VFPCzl4fkqN/Byf1SEk",
	} {
		for password, want := range map[string]bool{"open sesame": true, "Open sesame": false} {
			if got, err := verifyPassword(t.Context(), stored, password); got != want || err != nil {
				t.Errorf("%s with %q: got %t, %v", stored, password, got, err)
			}
		}
	}

	for _, stored := range []string{"", "x", "$firebase-scrypt$a$b", argon + "!", "pbkdf2_sha256$1$s$================"} {
		if got, err := verifyPassword(t.Context(), stored, "x"); got || err == nil {
			t.Errorf("%q: got %t, %v", stored, got, err)
		}
	}
}

func TestAHashWaitsForAFreeCPU(t *testing.T) {
	cpus := int64(runtime.GOMAXPROCS(0))
	if !hashSlots.TryAcquire(cpus) {
		t.Fatalf("got fewer than %d free slots", cpus)
	}
	defer hashSlots.Release(cpus)

	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := hashPassword(ctx, oldPassword); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a new hash: got %v, want it to wait until its caller leaves", err)
		}
		if _, err := verifyPassword(ctx, oldHash, oldPassword); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a verification: got %v, want it to wait until its caller leaves", err)
		}
	})
}
