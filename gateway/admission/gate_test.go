package admission

import (
	"net/http"
	"testing"
	"time"

	"tandem/gateway/metrics"
	"tandem/shard/admit"
	"tandem/wire/host"
)

// A gate that kept the earlier deadline would reserve more time than any request has.
func TestAReloadCanShortenTheDeadline(t *testing.T) {
	g := NewGate(Config{Deadline: 100 * time.Hour}, metrics.New())
	SetDeadline(g, time.Hour)

	var pass Pass
	if !Enter(g, &pass, admit.Ticket{Cost: 1, Deadline: host.Clock() + int64(time.Hour)}, &http.Request{}) {
		t.Errorf("got the verdict %d", pass.Verdict)
	}
}
