package admin

import (
	"strings"

	"tandem/shard"
	"tandem/shard/readiness"
	"tandem/shard/space"
	"tandem/wire/textapi"
)

// releasedPhrases has the phrases that stand for causes in the reports of releases that send no codes.
var releasedPhrases = []struct {
	check, phrase string
	cause         readiness.Cause
}{
	{"data", readiness.StartRetried, readiness.CauseDiskError},
	{"views", readiness.NoMember, readiness.CauseNoMember},
	{"views", shard.StoreReplaced, readiness.CauseReplaced},
}

// causeOf returns the cause that a node reports, or else the one that an earlier release's phrases stand for.
func causeOf(status textapi.Status) readiness.Cause {
	if status.Cause != nil {
		return *status.Cause
	}

	for _, c := range status.Checks {
		for _, p := range releasedPhrases {
			if c.Name == p.check && strings.Contains(c.Reason, p.phrase) {
				return p.cause
			}
		}
	}

	return ""
}

// withoutOfflineAdvice removes the command that a node names for the sake of released gateways. A node cannot know
// whether its copy is the best one.
func withoutOfflineAdvice(reason string) string {
	replacer := strings.NewReplacer(readiness.AskOperator, "an operator must decide", readiness.AfterComparing, "")

	return replacer.Replace(reason)
}

// lacksCommand reports whether a node's rejection says that its release does not have a command.
func lacksCommand(rejection string) bool { return strings.HasPrefix(rejection, "unknown command") }

// lacksIndexKind reports whether a node has rejected INDEX ESTIMATE because its release has no field indexes, or none
// on nested attributes.
func lacksIndexKind(rejection string) bool {
	return strings.Contains(rejection, "INDEX needs an action") ||
		strings.Contains(rejection, "a nested value cannot have an index")
}

// lacksRoom reports whether a repair waits for disk space. Earlier releases say so only in words.
func lacksRoom(repair repairStatus) bool {
	if repair.NoRoom != nil {
		return *repair.NoRoom
	}

	return strings.HasPrefix(repair.Waits, space.NoRoomToStage)
}
