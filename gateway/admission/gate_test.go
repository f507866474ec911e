package admission

import (
	"net/http"
	"testing"
	"time"

	"tandem/gateway/metrics"
	"tandem/internal/host"
	"tandem/shard/admit"
)

// A gate that kept the earlier deadline would reserve more time than any request has.
func TestAReloadCanShortenTheDeadline(t *testing.T) {
	g := NewGate(Config{Deadline: 100 * time.Hour}, metrics.New())
	SetDeadline(g, time.Hour)

	var pass Pass
	if !Enter(g, &pass, admit.Ticket{Cost: 1, Deadline: host.Clock() + int64(time.Hour)}, &http.Request{}) {
		t.Errorf("got the verdict %d", pass.Decision)
	}
}

func TestALateRequestWaitsForTheBacklogBehindIt(t *testing.T) {
	const deadline = int64(time.Second)

	for behind, want := range map[int]admit.Decision{0: admit.Start, 100: admit.Late} {
		intake := &Intake{tokens: make(chan intakeToken)}
		g := NewGate(Config{MaxRequests: 100, Deadline: time.Duration(deadline), Intake: intake}, metrics.New())
		late := admit.Ticket{Cost: 1, Deadline: host.Clock(), Patience: int64(time.Hour)}

		verdict := make(chan admit.Decision)
		go func() {
			var pass Pass
			Enter(g, &pass, late, &http.Request{})
			verdict <- pass.Decision
		}()

		select {
		case intake.tokens <- intakeToken{}:
		case got := <-verdict:
			t.Fatalf("got the verdict %d without a wait", got)
		}
		for range behind {
			g.inbox <- message{kind: arrive, ticket: late, reply: make(chan decision, 2)}
		}
		intake.tokens <- intakeToken{}

		if got := <-verdict; got != want {
			t.Errorf("%d requests behind it: got the verdict %d, want %d", behind, got, want)
		}
	}
}
