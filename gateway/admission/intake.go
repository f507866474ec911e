package admission

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"tandem/wire/proc"
)

const (
	intakeRound = 64 // new requests that may proceed before everything else that is ready has had its turn

	// IntakeThreshold is the number of goroutines (about one per connection) at which the intake becomes worth its cost.
	// Fewer goroutines cannot delay a connection to a node for long.
	IntakeThreshold = 512

	// noticeable is the shortest delay that must count against a request's deadline. Shorter delays fit in the margin
	// between the default deadline and the 250 ms that clients are promised.
	noticeable = 8 * time.Millisecond
)

// Intake gives new requests the lowest priority, since Go has no goroutine priorities. Without it, thousands of new
// requests fill the run queue, and connections to nodes, admitted requests and health checks wait behind them.
//
// A new request needs a token, and tokens are issued in rounds. The request that takes the first token of a round
// writes to a pipe, and the next round is issued when the runtime reports that pipe readable. The runtime polls when
// nothing else can run, or else every 10 ms, and reports descriptors in the order in which they became ready.
type Intake struct {
	tokens chan intakeToken
	signal *os.File
	from   int // tokens are needed at this many goroutines or more
}

type intakeToken struct {
	first  bool  // whether this is the first token of its round
	lagged int64 // when the runtime last took noticeably long to report the pipe, in ns on the boot-time clock
}

// StartIntake starts the loop that issues tokens.
func StartIntake(from int) (*Intake, error) {
	signals, signal, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("create a pipe for admission: %w", err)
	}

	in := &Intake{tokens: make(chan intakeToken, 2*intakeRound), signal: signal, from: from}
	go issueTokens(in.tokens, signals)

	return in, nil
}

func issueTokens(tokens chan<- intakeToken, signals *os.File) {
	defer close(tokens) // should the pipe ever fail, requests pass freely

	lagged := int64(0)
	for sent := make([]byte, 8); ; {
		for i := range intakeRound {
			tokens <- intakeToken{first: i == 0, lagged: lagged}
		}

		if _, err := io.ReadFull(signals, sent); err != nil {
			return
		}
		if now := proc.Clock(); now-int64(binary.NativeEndian.Uint64(sent)) > int64(noticeable) {
			lagged = now
		}
	}
}

// IntakeWait is a request's wait at the intake.
type IntakeWait struct {
	Duration int64 // ns
	complete bool  // the runtime kept up meanwhile, so the request has waited nowhere else
}

// AwaitIntake waits for a token. Without an intake, or with few connections, it does not wait.
func AwaitIntake(in *Intake) (wait IntakeWait) {
	if in == nil || runtime.NumGoroutine() < in.from {
		return wait
	}

	var t intakeToken
	select {
	case t = <-in.tokens:
	default:
		began := proc.Clock()
		t = <-in.tokens
		wait = IntakeWait{Duration: proc.Clock() - began, complete: t.lagged < began}
	}

	if t.first {
		if _, err := in.signal.Write(binary.NativeEndian.AppendUint64(nil, uint64(proc.Clock()))); err != nil {
			StopIntake(in)
		}
	}

	return wait
}

// StopIntake ends the loop that issues tokens. Requests pass freely after it.
func StopIntake(in *Intake) { in.signal.Close() }
