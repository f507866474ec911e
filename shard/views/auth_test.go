package views

import (
	"testing"

	"tandem/shard"
)

func TestALateEntryDoesNotEndTheRequirementOfTokens(t *testing.T) {
	state := someState()
	late := AuthEntry(state.Auth, false)
	for _, entry := range [][]byte{AuthEntry(state.Auth, true), late} {
		var err error
		if state, err = nextState(EntryRules, state, entry); err != nil || !state.Auth.Required {
			t.Fatalf("got %+v, %v; want tokens to be required", state.Auth, err)
		}
		state.Index++
	}

	saved, err := readState(packNumbers(stateNumbers(state)), threeBySix)
	if err != nil || saved.Auth != state.Auth {
		t.Errorf("a snapshot has %+v, %v; want %+v", saved.Auth, err, state.Auth)
	}

	var recovered State
	inherit(&recovered, &state, 1<<41)
	if want := (shard.Auth{Revision: 1 << 41, Required: true}); recovered.Auth != want {
		t.Errorf("a recovered cluster has %+v, want %+v", recovered.Auth, want)
	}

	if state, _ = nextState(EntryRules, state, AuthEntry(state.Auth, false)); state.Auth.Required {
		t.Error("the requirement cannot be ended")
	}
}
