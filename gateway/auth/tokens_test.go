package auth

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/gateway/gatewaytest"
)

// hashed returns a token as the token file stores it.
func hashed(token string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(token))) }

func TestParseTokens(t *testing.T) {
	all, err := parseTokens("# tokens\n" + hashed("r") + " read reader\n" + hashed("w") + " write shop 2030-01-01 # until\n\n" +
		hashed("a") + "\tadmin ada\n")
	if err != nil || len(all) != 3 {
		t.Fatal(all, err)
	}
	for text, want := range map[string]string{"Bearer r": "r", "bearer  r": "r", "Bearer": "", "Basic eDpy": "r",
		"basic OmE6Yg==": "a:b", "Basic x": "", "Basic eA==": ""} {
		if got, found, isBasic := ParseHeader(text); got != want || !found || isBasic != (text[1] == 'a') {
			t.Errorf("%s: %q %t %t", text, got, found, isBasic)
		}
	}
	if _, found, _ := ParseHeader("Digest r"); found {
		t.Error("a token of an unknown scheme")
	}
	for _, text := range []string{hashed("") + " read a", hashed("a") + " read a\n" + hashed("a") + " read a",
		"x read a", hashed("a") + " none a", hashed("a") + " read", hashed("a") +
			" read a tomorrow", hashed("a")[:62] + " read a"} {
		if _, err := parseTokens("\n" + text); !errors.Is(err, errTokens) ||
			!strings.Contains(err.Error(), fmt.Sprint("line ", 2+strings.Count(text, "\n"))) {
			t.Errorf("%.70q: %v", text, err)
		}
	}
}

// Loading a partially written file could revive an expired token and drop valid ones.
func TestHalfWrittenTokenFileIsIgnored(t *testing.T) {
	was := hashed("r") + " read reader\n"
	known := tokenFile{was, was}
	for i, poll := range []struct {
		text string
		want int // number of tokens loaded; -1 if nothing is reloaded, -2 for an error
	}{
		{was, -1}, {"", -1}, {was + hashed("x") + " read old", -1}, {was + hashed("x") + " read old 2020-01-01", -1},
		{was + hashed("x") + " read old 2020-01-01", 2}, {was + hashed("x") + " read old 2020-01-01", -1}, {"broken", -1},
		{"broken", -2}, {"broken", -2}, {was, -1}, {was, 1}, {"", -1}, {was, -1}, {"", -1}, {"", 0},
	} {
		got, all, err := -1, tokens(nil), error(nil)
		if known, all, err = changedTokens(known, poll.text); err != nil {
			got = -2
		} else if all != nil {
			got = len(all)
		}
		if got != poll.want {
			t.Errorf("poll %d finds %q: %d, expected %d", i, poll.text, got, poll.want)
		}
	}
}

func TestTokenFileAsWindowsSavesIt(t *testing.T) {
	line := hashed("w") + " write shop\r\n"
	for _, text := range []string{"\ufeff" + line, "\xff\xfe" + strings.Join(strings.Split(line, ""), "\x00") + "\x00"} {
		path := filepath.Join(t.TempDir(), "tokens")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		find, err := Open(Config{Tokens: path}, nil, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := find("w"); got.Name != "shop" || err != nil {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
}

func TestMissingRoleNamesTheSettings(t *testing.T) {
	if got := Decide(Token{Name: "ada", grant: noGrant}, nil, 0, false); !strings.Contains(got.Detail, "--jwt-role-map") {
		t.Errorf("got %+v", got)
	}
}

func TestPermissions(t *testing.T) {
	for word, want := range map[string]grant{"monitor": {Monitor, false, false}, "write": {Write, false, false},
		"read+private": {Read, true, false}, "write+private": {Write, true, false}, "admin": {Admin, true, true}, "private": {None, true, false},
		"monitor+private": noGrant, "+private": noGrant, "other+private": noGrant, "write+": noGrant,
		"write+erase": {Write, false, true}, "write+private+erase": {Write, true, true}, "erase": {None, false, true},
		"write+erase+private": {Write, true, true}, "erase+write": {Write, false, true}, "private+erase": {None, true, true},
		"admin+erase": {Admin, true, true}, "read+erase": noGrant, "read+admin": noGrant, "write+erase+other": noGrant} {
		all, err := parseTokens(hashed("t") + " " + word + " shop")
		token, _ := findToken(all, "t", time.Now())
		if (err != nil) != (want.role == None) || err == nil && token.grant != want {
			t.Errorf("%s in a token file: %+v, %v", word, token, err)
		}
		if got := parseGrant(roleWords(map[string]any{"roles": word}, "roles", nil)...); got != want {
			t.Errorf("%s in a JWT: %+v", word, got)
		}
	}

	roleMap := map[string]string{"users": "write", "secrets": "private", "forget": "erase"}
	for scope, want := range map[string]grant{"secrets users": {Write, true, false}, "users private": {Write, false, false},
		"forget users": {Write, false, true}, "users erase": {Write, false, false}} {
		if got := parseGrant(roleWords(map[string]any{"scope": scope}, "scope", roleMap)...); got != want || CheckRoleMap(roleMap) != nil {
			t.Errorf("%s: %+v", scope, got)
		}
	}
}

func TestAStreamEndsWithItsPrivatePermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lookup := func(sent string) (Token, error) { return Token{grant: parseGrant(sent)}, nil }
		for now, want := range map[string]error{"read+private": context.DeadlineExceeded, "write": context.Canceled} {
			stream, cancel := context.WithTimeout(t.Context(), time.Minute)
			CancelWhenInvalid(stream, cancel, lookup, now, Read, true)
			if stream.Err() != want {
				t.Errorf("%s: %v", now, stream.Err())
			}
		}
	})
}

func TestPipedTokensStayValid(t *testing.T) {
	path := gatewaytest.Pipe(t, hashed("w")+" write shop\n")
	synctest.Test(t, func(t *testing.T) {
		find, err := Open(Config{Tokens: path}, nil, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}

		time.Sleep(10 * pollInterval)
		if _, err := find("w"); err != nil {
			t.Error(err)
		}
	})
}
