package importer

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/systems"
	"tandem/client/httpapi"
)

var errNotPrivate = errors.New("cannot make the credentials private")

// markPrivate makes attributes private in which --from stores credentials, and returns a note about that.
func markPrivate(gateway httpapi.Client, keys []string, flags Flags) (note string, err error) {
	list := strings.Join(keys, ", ")
	if flags.DryRun {
		return "the import will make these attributes private: " + list, nil
	}

	// A key that is listed already is marked again if possible, because only that waits until it holds everywhere.
	listed, err := httpapi.PrivateKeys(gateway)
	for i := 0; err == nil && i < len(keys); i++ {
		err = httpapi.SetPrivate(gateway, keys[i], true)
		if httpapi.IsDenied(err) && slices.Contains(listed, keys[i]) {
			err = nil
		}
	}
	if err != nil {
		return "", fmt.Errorf("%w (%s), which takes `tandem private add` or the admin role: %w", errNotPrivate, list, err)
	}

	return "these attributes are private: " + list, nil
}

// markCredentials makes the credentials private that a system is known to export.
func markCredentials(gateway httpapi.Client, flags Flags, note func(string)) error {
	keys := fields.Credentials(systems.Choose(flags.From, nil), flags.Omit)
	if len(keys) == 0 {
		return nil
	}

	text, err := markPrivate(gateway, keys, flags)
	if err == nil {
		note(text)
	}

	return err
}

// markSecrets makes a team's own credentials private, unless they are among tried. They are only guessed, so a refusal
// does not end the import.
func markSecrets(gateway httpapi.Client, keys []string, tried map[string]bool, flags Flags,
	note func(string)) error {
	for _, key := range keys {
		if tried[key] {
			continue
		}
		tried[key] = true

		text, err := markPrivate(gateway, []string{key}, flags)
		if errors.Is(err, httpapi.ErrPermanent) {
			text = fmt.Sprintf("%.80q looks like a secret, but every reader sees it: %v", key, err)
		} else if err != nil {
			return err
		}
		note(text)
	}

	return nil
}
