package bulk

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/gateway/gatewaytest/ports"
)

// cancelingLog is a log that cancels a context when the first message is written to it.
type cancelingLog struct {
	text   *bytes.Buffer
	cancel func()
}

func (l cancelingLog) Write(p []byte) (int, error) {
	l.cancel()
	return l.text.Write(p)
}

func TestUnreachableGatewayIsReportedAtTheFirstAttempt(t *testing.T) {
	t.Parallel()
	gateway, _ := httpapi.NewBulk(httpapi.Flags{Gateway: "http://" + ports.Reserve(t)}, command.RequestTimeout)

	ctx, cancel := context.WithCancel(t.Context())
	log := cancelingLog{new(bytes.Buffer), cancel}
	_, _, err := FetchPage(ctx, gateway, nil, "", 1, log)
	if err != command.ErrInterrupted || !strings.Contains(log.text.String(), "cannot reach the gateway") {
		t.Errorf("%v: %s", err, log.text)
	}
}
