package dev

import (
	"context"
	"errors"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/wire/textapi"
)

func TestANewClusterIsReadyOnceItsVersionIsActive(t *testing.T) {
	node := fake.StartTextPort(t, "db-0")
	plan := Plan{Addrs: []string{node.Listener.Addr().String()}}
	ended, cancel := context.WithCancel(t.Context())
	cancel() // so any wait shows as ErrInterrupted

	for pending, want := range map[bool]error{true: ErrInterrupted, false: nil} {
		fake.SetScript(fake.Script{"COPIES": textapi.Copies{VersionPending: pending}}, node)
		if err := awaitFounding(ended, plan); !errors.Is(err, want) {
			t.Errorf("pending: %t: got %v, want %v", pending, err, want)
		}
	}
}
