package consistency

import (
	"fmt"

	"github.com/anishathalye/porcupine"

	"tandem/bench/workload"
)

// input is an operation on one user, as the model sees it.
type input struct {
	Kind  string
	User  workload.User
	Match string
}

// output is what it was answered. Status 0 is no answer: the operation may have been done at any later time, or never.
type output struct {
	Status int
	User   workload.User
	Tag    string
}

// State is what is known of a user at one moment of a linearization. It begins with nothing known when the users
// were made by an earlier run.
type State struct {
	Known    bool // whether it is there
	Present  bool
	Complete bool // User is all of it
	User     workload.User
	Tag      string // "" if it is not known, as after a write without an answer
}

// userModel is what the answers about one user must agree with: a register that is created, updated in part and
// deleted.
func userModel(initial State) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return initial },
		Step: func(state, in, out any) (bool, any) { return stepUser(state.(State), in.(input), out.(output)) },
		DescribeOperation: func(in, out any) string {
			i, o := in.(input), out.(output)
			return fmt.Sprintf("%s %s%s → %s", i.Kind, describeFields(i.User), i.Match, describeOutput(o))
		},
		DescribeState: func(state any) string { return fmt.Sprintf("%+v", state) },
	}
}

func describeFields(u workload.User) string {
	if u == (workload.User{ID: u.ID}) {
		return ""
	}
	return fmt.Sprintf("%q %q %d ", u.Name, u.Email, u.Group)
}

func describeOutput(o output) string {
	if o.Status == 0 {
		return "no answer"
	}
	if o.User.ID == "" {
		return fmt.Sprint(o.Status)
	}
	return fmt.Sprintf("%d %q %q %d %s", o.Status, o.User.Name, o.User.Email, o.User.Group, o.Tag)
}

// stepUser says whether an operation can have been answered so at this moment, and what is known after it.
func stepUser(b State, in input, out output) (bool, State) {
	maybe, surely := !b.Known || b.Present, b.Known && b.Present // it is there
	fits := in.Match == "" || !b.Known || b.Tag == in.Match || !b.Complete
	switch {
	case out.Status == 0:
		return true, attempt(b, in, workload.Merge(b.User, in.User))
	case out.Status == 404:
		// a condition on who is not there fails before anything else
		return !surely && in.Match == "", State{Known: true}
	case out.Status == 409:
		if !b.Known {
			b = State{Known: true, Present: true}
		}
		return maybe, b
	case out.Status == 412:
		return in.Match != "" && !(surely && b.Tag == in.Match), b
	case in.Kind == workload.OpCreate:
		return !surely && out.User == in.User, State{true, true, true, out.User, out.Tag}
	case in.Kind == workload.OpDelete:
		return maybe && fits, State{Known: true}
	}
	if out.User.ID == "" { // an update whose answer does not show the user
		return maybe && fits, State{true, true, b.Complete, workload.Merge(b.User, in.User), out.Tag}
	}
	want := b.User
	if in.Kind == workload.OpUpdate {
		want = workload.Merge(want, in.User)
	}
	good := maybe && (!b.Complete || want == out.User) && workload.Merge(out.User, in.User) == out.User
	if in.Kind == workload.OpUpdate { // its text is unique, so the user has changed, and the tag must have, too
		good = good && fits && (out.Tag == "" || out.Tag != b.Tag)
	} else if b.Tag != "" && out.Tag != "" {
		good = good && b.Tag == out.Tag
	}
	tag := out.Tag
	if in.Kind == workload.OpGet && tag == "" {
		tag = b.Tag // a list has no tags
	}
	return good, State{true, true, true, out.User, tag}
}

// attempt returns what is known after a write that was not answered, if it was done at this moment; merged is
// the user that an update makes.
func attempt(b State, in input, merged workload.User) State {
	switch {
	case in.Kind == workload.OpCreate && b.Known && !b.Present:
		return State{true, true, true, in.User, ""}
	case in.Kind == workload.OpDelete && b.Known && b.Present && (in.Match == "" || b.Tag == in.Match):
		return State{Known: true}
	case in.Kind == workload.OpUpdate && b.Complete && b.Present && (in.Match == "" || b.Tag == in.Match):
		return State{true, true, true, merged, ""}
	case !b.Known || !b.Complete: // whatever it was, it may have changed
		return State{Known: b.Known && in.Kind != workload.OpDelete, Present: b.Present && in.Kind != workload.OpDelete}
	}
	return b
}
