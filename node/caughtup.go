package main

import (
	"encoding/json"
	"fmt"
	"io"
)

// checkCaughtUp returns the exit code of "node --caught-up" for a node that is ready. Serving one shard is enough to be
// ready, but its neighbours may stop only when it can take over all of them.
func checkCaughtUp(c config, name string, out io.Writer) int {
	held := []heldReplica{}
	text, err := askOwnPort(c, "SHARDS")
	if err == nil {
		err = json.Unmarshal([]byte(text), &held)
	}
	if err != nil {
		fmt.Fprintln(out, "node: reading its shards:", err)
		return 1
	}

	code := 0
	for _, h := range held {
		if h.Stands { // which includes every backup that is not in sync
			fmt.Fprintf(out, "node: %s: shard %d: %s\n", name, h.Shard, h.Error)
			code = 1
		}
	}

	return code
}
