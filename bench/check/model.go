package check

import (
	"fmt"
	"net/http"

	"github.com/anishathalye/porcupine"

	"tandem/bench/target"
	"tandem/bench/workload"
)

// input is an operation on one user.
type input struct {
	Kind  string
	User  workload.User
	Match string // the If-Match header, or ""

	Change workload.Change
}

// noResponse is the status of a write whose outcome is unknown: it may take effect at any later time, or never.
const noResponse = 0

// output is the response to an operation.
type output struct {
	Status int
	User   workload.User
	Tag    string // the ETag header, or ""
}

// UserState is what is known about a user at one point of a linearization. The zero value means that nothing is known,
// as for a user that an earlier run created.
type UserState struct {
	Known    bool // Present is valid; false if the user may or may not exist
	Present  bool
	Complete bool // every field of User is valid
	User     workload.User
	Tag      string // the user's ETag; empty if unknown, as after a write without a response
}

// stored returns the state of a user that exists and whose fields are all known.
func stored(u workload.User, tag string) UserState {
	return UserState{Known: true, Present: true, Complete: true, User: u, Tag: tag}
}

// userModel returns the model for the linearizability checker. It treats one user as a register that can be created,
// partially updated and deleted.
func userModel(initial UserState) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return initial },
		Step: func(state, in, out any) (bool, any) {
			if out.(output).Status == noResponse {
				return true, applyUnacknowledged(state.(UserState), in.(input))
			}
			return stepUser(state.(UserState), in.(input), out.(output))
		},
		DescribeOperation: func(in, out any) string {
			return describeInput(in.(input)) + " → " + describeOutput(out.(output))
		},
		DescribeState: func(state any) string { return fmt.Sprintf("%+v", state) },
	}
}

func describeInput(in input) string {
	text := in.Kind
	if in.User != (workload.User{ID: in.User.ID}) {
		text += " " + describeUser(in.User)
	}
	if in.Change != (workload.Change{}) {
		text += fmt.Sprintf(" %+v", in.Change)
	}
	return text + " " + in.Match
}

func describeOutput(out output) string {
	if out.Status == noResponse {
		return "no response"
	}
	if out.User.ID == "" {
		return fmt.Sprint(out.Status)
	}
	return fmt.Sprintf("%d %s %s", out.Status, describeUser(out.User), out.Tag)
}

func describeUser(u workload.User) string {
	return fmt.Sprintf("%q %q %d %s", u.Name, u.Email, u.Group, u.Attributes)
}

// stepUser reports whether a response is legal in state s, and returns the state after the operation.
func stepUser(s UserState, in input, out output) (bool, UserState) {
	absent := UserState{Known: true}
	mayExist := !s.Known || s.Present
	mustExist := s.Known && s.Present
	mayHaveAnyTag := !s.Known || !s.Complete
	mayMatch := in.Match == "" || in.Match == s.Tag || mayHaveAnyTag
	holds := workload.Holds(in.Change, s.User)
	mayChange := mayExist && mayMatch && (holds || !s.Complete)

	if target.IsInvalid(out.Status) { // that is reported as a wrong response, and must have no effect
		return true, s
	}

	switch out.Status {
	case http.StatusNotFound: // with If-Match, a request for a missing user must fail with 412 instead
		return !mustExist && in.Match == "", absent
	case http.StatusConflict:
		if !s.Known {
			return true, UserState{Known: true, Present: true}
		}
		return s.Present, s
	case http.StatusPreconditionFailed:
		mustMatch := mustExist && s.Tag == in.Match
		mayFailFilter := in.Change.Needs != 0 && mayExist && (!holds || !s.Complete)
		return in.Match != "" && !mustMatch || mayFailFilter, s
	}

	switch {
	case in.Kind == workload.OpCreate:
		return !mustExist && out.User == in.User, stored(out.User, out.Tag)
	case in.Kind == workload.OpDelete:
		return mayChange, absent
	case out.User.ID == "": // an update whose response has no body
		next := stored(workload.Update(s.User, in.User, in.Change), out.Tag)
		next.Complete = s.Complete
		return mayChange, next
	}

	// The only remaining cases are an update or a get that returned the user.
	hasGivenFields := workload.Merge(out.User, in.User) == out.User
	if in.Kind == workload.OpUpdate {
		isExpected := hasGivenFields && (!s.Complete || out.User == workload.Update(s.User, in.User, in.Change))
		// The ETag must change with the user. An update can leave the user as it is, as by removing what is missing.
		isTagLegal := out.Tag == "" || out.Tag != s.Tag || out.User == s.User
		return mayChange && isExpected && isTagLegal, stored(out.User, out.Tag)
	}

	isExpected := hasGivenFields && (!s.Complete || out.User == s.User)
	isTagLegal := out.Tag == "" || s.Tag == "" || out.Tag == s.Tag
	tag := out.Tag
	if in.Kind == workload.OpGet && tag == "" {
		tag = s.Tag // the items of a list carry no ETag
	}

	return mayExist && isExpected && isTagLegal, stored(out.User, tag)
}

// applyUnacknowledged returns the state after a write without a response, assuming that it executes now.
func applyUnacknowledged(s UserState, in input) UserState {
	matches := (in.Match == "" || s.Tag == in.Match) && workload.Holds(in.Change, s.User)

	switch {
	case in.Kind == workload.OpCreate && s.Known && !s.Present:
		return stored(in.User, "")
	case in.Kind == workload.OpDelete && s.Known && s.Present && matches:
		return UserState{Known: true}
	case in.Kind == workload.OpUpdate && s.Complete && s.Present && matches:
		return stored(workload.Update(s.User, in.User, in.Change), "")
	case !s.Known || !s.Complete: // too little is known to tell whether the write has an effect
		if in.Kind == workload.OpDelete {
			return UserState{}
		}
		return UserState{Known: s.Known, Present: s.Present}
	}

	return s
}
