// Package command has the conventions that all commands follow: how they print, stop and exit, how long they wait, and
// how they spell ids and ETags.
package command

import (
	"fmt"
	"strings"
	"time"

	"tandem/internal/proc"
	"tandem/shard"
	"tandem/wire/api"
)

// Timeouts and intervals that all commands share.
const (
	RequestTimeout   = 10 * time.Second
	StallTimeout     = 2 * time.Minute // for an index or a constraint that makes no progress
	ProgressInterval = 2 * time.Second

	// ChangeTimeout is the request timeout for changing nodes or indexes. It exceeds the time that a gateway may need to
	// query the nodes, check the change with a dry run, and make it.
	ChangeTimeout = 30 * time.Second
)

// CheckID returns an error unless an argument can be the id of a stored user.
func CheckID(id string) error {
	if strings.Contains(id, "@") {
		return fmt.Errorf(`an id cannot contain '@'; "%s user get EMAIL" shows the id for an email`, proc.Program())
	}
	if shard.IsLegacyID(id) {
		return nil
	}

	return shard.CheckID(id)
}

// BareTag returns an ETag without its quotes, and without the W/ prefix or gzip suffix that compression adds.
func BareTag(tag string) string {
	unquoted := strings.Trim(strings.TrimPrefix(tag, "W/"), `"`)

	return strings.TrimSuffix(unquoted, api.GzipSuffix)
}
