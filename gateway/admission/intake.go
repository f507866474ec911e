package admission

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"tandem/internal/host"
)

const (
	intakeRound = 64 // tokens per round: how many new requests may proceed before other ready goroutines get to run

	// IntakeThreshold is the minimum number of goroutines (about one per connection) at which new requests must wait
	// for a token from the Intake. With fewer, the run queue is too short to delay the goroutines that talk to the
	// nodes.
	IntakeThreshold = 512

	// noticeable is the shortest delay that must count against a request's deadline. Shorter delays can be ignored:
	// they fit between router.Budget (240 ms) and the 250 ms within which clients are promised a response.
	noticeable = 8 * time.Millisecond
)

// Intake is a queue that makes new requests wait for other work, because Go has no goroutine priorities. Without it,
// thousands of new requests would fill the run queue, ahead of connections to nodes, admitted requests and health
// checks.
//
// A new request needs a token, and tokens are issued in rounds. The request that takes the first token of a round
// writes to a pipe, and the next round is issued when the runtime reports that pipe readable. That lets other work go
// first: the runtime polls descriptors only when nothing else can run, or else every 10 ms, and reports them in the
// order in which they became ready.
type Intake struct {
	tokens chan intakeToken // from issueTokens
	signal *os.File         // the pipe to issueTokens; each message is the time at which it was sent
	from   int              // requests need a token while there are at least this many goroutines
}

// intakeToken lets one request proceed.
type intakeToken struct {
	first  bool  // whether this is the first token of its round
	lagged int64 // when the runtime was last slow to poll Intake's pipe, in ns on the boot-time clock
}

// StartIntake returns an Intake and starts the loop that issues its tokens. Requests need a token only while the number
// of goroutines is at least the argument from.
func StartIntake(from int) (*Intake, error) {
	signals, signal, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("start admission control: create a pipe: %w", err)
	}

	in := &Intake{tokens: make(chan intakeToken, 2*intakeRound), signal: signal, from: from}
	go issueTokens(in.tokens, signals)

	return in, nil
}

// issueTokens is the loop that issues a round of tokens at the start, and another for each message on the pipe signals.
func issueTokens(tokens chan<- intakeToken, signals *os.File) {
	defer close(tokens) // once the pipe is closed or fails, requests no longer wait for tokens

	lagged := int64(0)
	signal := make([]byte, 8) // a time, as a uint64
	for {
		for i := range intakeRound {
			tokens <- intakeToken{first: i == 0, lagged: lagged}
		}

		if _, err := io.ReadFull(signals, signal); err != nil {
			return
		}
		sentAt := int64(binary.NativeEndian.Uint64(signal))
		if now := host.Clock(); now-sentAt > int64(noticeable) {
			lagged = now
		}
	}
}

// IntakeWait describes how long a request waited for a token from the Intake.
type IntakeWait struct {
	Duration int64 // ns
	// complete means that the request waited nowhere else, so Duration is its whole wait. It is set if the runtime
	// polled sockets promptly during the wait, because the request then cannot have sat in its socket for long.
	complete bool
}

// AwaitIntake waits for a token. It returns immediately if in is nil or there are few goroutines.
func AwaitIntake(in *Intake) (wait IntakeWait) {
	if in == nil || runtime.NumGoroutine() < in.from {
		return wait
	}

	var t intakeToken
	select {
	case t = <-in.tokens:
	default:
		began := host.Clock()
		t = <-in.tokens
		wait = IntakeWait{Duration: host.Clock() - began, complete: t.lagged < began}
	}

	if t.first {
		if _, err := in.signal.Write(binary.NativeEndian.AppendUint64(nil, uint64(host.Clock()))); err != nil {
			StopIntake(in)
		}
	}

	return wait
}

// StopIntake ends the loop that issues tokens. Afterwards, AwaitIntake no longer blocks.
func StopIntake(in *Intake) { in.signal.Close() }
