package cli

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

// markPrivate makes the attributes private in which --from stores credentials.
func markPrivate(gateway httpapi.Client, flags importFlags, note func(string)) error {
	keys := fields.Credentials(systems.Choose(flags.From, nil), flags.Omit)
	if len(keys) == 0 {
		return nil
	}

	list := strings.Join(keys, ", ")
	if flags.DryRun {
		note("the import will make these attributes private: " + list)
		return nil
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
		return fmt.Errorf("%w (%s), which takes `tandem private add` or the admin role: %w", errNotPrivate, list, err)
	}
	note("these attributes are private: " + list)

	return nil
}
