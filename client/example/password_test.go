package main

import "testing"

// The fixed hashes were made with Python's bcrypt, hashlib and argon2-cffi.
func TestVerifyPassword(t *testing.T) {
	const argon = "$argon2id$v=19$m=64,t=2,p=2$9LJmI/m5HWiYtxtpd/2uqg$0l4e6NgAkLUYaFaTWwUvOw"

	for _, stored := range []string{
		hashPassword("open sesame"), argon, "argon2" + argon,
		"$2b$04$ZYESwmxqGYPaaSsAdoIufO0eSg3c4LHHJA/IvM2FKg1rPl3ndTGX2",
		"bcrypt_sha256$$2b$04$j2AnDv4nGS6qLWjuMk4XRec4.oEg7R2ZFi6Mjr5xR5JnsnED43c52",
		"pbkdf2_sha256$100$seasalt$N3hcTpanL2XFFPYbiPDkpU53R8FhXao+PBDH3qYppOY=",
		"$pbkdf2-sha512$i=100,l=32$c2Vhc2FsdA$JfobZ38jg9xcTWWglvaCOel6VFPCzl4fkqN/Byf1SEk",
	} {
		for password, want := range map[string]bool{"open sesame": true, "Open sesame": false} {
			if got, err := verifyPassword(stored, password); got != want || err != nil {
				t.Errorf("%s with %q: got %t, %v", stored, password, got, err)
			}
		}
	}

	for _, stored := range []string{"", "x", "$firebase-scrypt$a$b", argon + "!", "pbkdf2_sha256$1$s$================"} {
		if got, err := verifyPassword(stored, "x"); got || err == nil {
			t.Errorf("%q: got %t, %v", stored, got, err)
		}
	}
}
