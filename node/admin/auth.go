package admin

import (
	"fmt"

	"tandem/shard/views"
	"tandem/wire/textapi"
)

// checkAuth checks the argument of TOKENS.
func checkAuth(word string) error {
	if word != textapi.TokensRequired && word != textapi.TokensOptional {
		return fmt.Errorf("expected %s or %s, found %.80q", textapi.TokensRequired, textapi.TokensOptional, word)
	}

	return nil
}

// stepAuth is the changeStep of the requirement of tokens.
func stepAuth(first, now *views.State, word string, _ bool) (_ []byte, result *textapi.IndexResult) {
	required := word == textapi.TokensRequired

	switch {
	case now.Auth.Revision > first.Auth.Revision && now.Auth.Required == required:
		result = &textapi.IndexResult{Revision: now.Auth.Revision, Changed: first.Auth.Required != required}
	}

	return views.AuthEntry(now.Auth, required), result
}
