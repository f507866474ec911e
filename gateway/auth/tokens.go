package auth

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"tandem/internal/textfile"
)

// tokens maps the SHA-256 of each token to its entry. A token has 256 random bits and cannot be guessed, so a fast
// hash is enough. Only hashes are compared, so the time of a lookup reveals nothing about a token.
type tokens map[[sha256.Size]byte]Token

var (
	errTokens  = errors.New("cannot load credentials") // wrapped by errors about the token file and the JWT keys
	errUnknown = errors.New("unknown token")
)

// pollInterval is how often the token file and a JWT key file are read.
const pollInterval = time.Second

// openTokens loads the token file, if there is one, and starts watching it unless it is a pipe.
func openTokens(path string, log *slog.Logger) (*atomic.Pointer[tokens], error) {
	current := new(atomic.Pointer[tokens])
	if path == "" {
		current.Store(&tokens{})
		return current, nil
	}

	text, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errTokens, err)
	}

	all, err := parseTokens(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}

	current.Store(&all)
	if !textfile.IsPipe(path) { // a second read would find it empty, and revoke every token
		go watchTokens(path, string(text), current, log)
	}

	return current, nil
}

// IsUsable reports whether a token file can be loaded. If not, the previous tokens stay valid, and a restart fails.
func IsUsable(path string) bool {
	if textfile.IsPipe(path) {
		return true // it was loaded at the start
	}

	text, err := textfile.Read(path)
	if err == nil {
		_, err = parseTokens(string(text))
	}

	return err == nil
}

// parseTokens parses a token file. Each line has a token's SHA-256 in hex, a role, a name and an optional expiry date.
func parseTokens(text string) (tokens, error) {
	all := tokens{}

	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}

		invalid := func(why string) error { return fmt.Errorf("%w: line %d: %s", errTokens, i+1, why) }
		if len(fields) < 3 || len(fields) > 4 {
			return nil, invalid("expected HASH ROLE NAME and an optional expiry date")
		}

		decoded, err := hex.DecodeString(fields[0])
		if err != nil || len(decoded) != sha256.Size {
			return nil, invalid("expected the token's SHA-256 as 64 hex digits")
		}

		hash := [sha256.Size]byte(decoded)
		if hash == sha256.Sum256(nil) { // this hash would admit anyone who sends an empty token
			return nil, invalid("this is the SHA-256 of an empty string; generating the token probably failed")
		}
		if _, duplicate := all[hash]; duplicate { // with two lines, deleting one would not revoke the token
			return nil, invalid("duplicate token")
		}

		token := Token{grant: parseGrant(fields[1]), Name: fields[2], Caller: "token " + fields[2]}
		if token.role == None {
			return nil, invalid("expected the role " + grantNames + " after the hash")
		}

		if len(fields) == 4 {
			token.expires, err = time.Parse(time.DateOnly, fields[3])
			if err != nil {
				return nil, invalid("expected an expiry date such as 2030-12-31")
			}
		}

		all[hash] = token
	}

	return all, nil
}

// findToken returns the entry of a token, and an error if it is unknown or has expired.
func findToken(all tokens, sent string, now time.Time) (Token, error) {
	token, known := all[sha256.Sum256([]byte(sent))]
	if !known {
		return token, errUnknown
	}
	if !token.expires.IsZero() && !now.Before(token.expires) {
		return token, fmt.Errorf("the token %s expired on %s", token.Name, token.expires.Format(time.DateOnly))
	}

	return token, nil
}

// tokenFile holds the text of the token file that is in effect, and the text that was read last.
type tokenFile struct{ applied, seen string }

// changedTokens returns the new tokens if the file has changed, and nil otherwise. A change counts only when two
// consecutive reads agree: a half-written file could lack some tokens, or the date of an expired one.
func changedTokens(file tokenFile, text string) (tokenFile, tokens, error) {
	isStable := text == file.seen
	file.seen = text
	if !isStable || text == file.applied {
		return file, nil, nil
	}

	all, err := parseTokens(text)
	if err == nil {
		file.applied = text
	}

	return file, all, err
}

// watchTokens is the loop that reloads the token file when it changes. An invalid file changes nothing.
func watchTokens(path, initial string, current *atomic.Pointer[tokens], log *slog.Logger) {
	file := tokenFile{initial, initial}
	lastError := ""

	for range time.Tick(pollInterval) {
		var next tokens
		text, err := textfile.Read(path)
		if err == nil {
			file, next, err = changedTokens(file, string(text))
		}

		if err == nil {
			lastError = ""
		} else if err.Error() != lastError {
			lastError = err.Error()
			log.Error("cannot reload the token file; keeping the previous tokens", "file", path, "error", err)
		}

		if next != nil {
			current.Store(&next)
			log.Info("reloaded the token file", "file", path, "tokens", len(next))
		}
	}
}
