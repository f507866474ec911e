package inspect

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"tandem/bench/inspect/frametext"
	"tandem/internal/proc"
	"tandem/wire"
)

type replayCommand struct {
	Capture string  `arg:"" help:"Output of proxy or tap with --format json; - for standard input."`
	Nodes   string  `help:"All nodes, as a comma-separated list of name=host:port." default:"${localNodes}"`
	Speed   float64 `help:"Replay speed, as a multiple of the original." default:"1"`
}

// Help gives an example.
func (replayCommand) Help() string {
	return `Gets, writes, counts and lists are resent with their original spacing:

  sudo bench wire tap --format json > capture.jsonl
  bench wire replay capture.jsonl

Writes execute again under new request ids. Preconditions fail in another cluster.`
}

// Run replays the capture and returns once every request has a response or has timed out.
func (c replayCommand) Run(interrupted Early) error {
	nodes, err := proc.ParseNodes(c.Nodes)
	if err != nil {
		return err
	}
	if !(c.Speed > 0 && c.Speed <= 1e6) { // also rejects NaN
		return fmt.Errorf("%w: --speed: expected more than 0 and at most 1000000, found %g", ErrSettings, c.Speed)
	}

	in := os.Stdin
	if c.Capture != "-" {
		in, err = os.Open(c.Capture)
		if err != nil {
			return fmt.Errorf("%w: read capture: %w", ErrSettings, err)
		}
		defer in.Close()
	}
	requests, err := readCapture(in)
	if err != nil {
		return err
	}

	sessions := map[string]session{}
	responses := make(chan received, 64)
	for _, node := range nodes {
		s, err := openSession(node.Address)
		if err != nil {
			return err
		}
		go receiveFrames(s, responses)

		// A capture identifies a node by name if it includes the handshake, and by address otherwise.
		sessions[node.Name] = s
		sessions[node.Address] = s
	}

	sent := make(chan sentRequest)
	go resend(requests, sessions, c.Speed, sent)
	return compareResponses(len(requests), sent, responses, os.Stdout, interrupted)
}

// capturedRequest is a client request in a capture.
type capturedRequest struct {
	offset  time.Duration // time since the first request in the capture
	node    string        // the name or address of the node that received the request
	object  map[string]any
	outcome string // the outcome (see outcomeOf) of the captured response; "" if there is none
}

// outcomeOf returns the part of a response that a replay compares: the kind, and the result or error code.
func outcomeOf(response map[string]any) string {
	outcome := fmt.Sprint(response[frametext.KeyKind])
	for _, key := range []string{"result", "code"} {
		if value, ok := response[key]; ok {
			outcome += " " + fmt.Sprint(value)
		}
	}
	return outcome
}

// readCapture returns the client requests in the JSON output of proxy or tap, in order. Parse errors wrap
// frametext.ErrLine.
func readCapture(in io.Reader) ([]capturedRequest, error) {
	type requestKey struct{ client, node, id string }

	var requests []capturedRequest
	var start time.Time
	pending := map[requestKey]int{} // the index in requests of each request that has no response yet

	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 4*wire.MaxFrame)
	for number := 1; lines.Scan(); number++ {
		object, objectErr := frametext.ParseObject(lines.Bytes())
		at, timeErr := time.Parse(time.RFC3339Nano, fmt.Sprint(object[frametext.KeyTime]))
		if objectErr != nil || timeErr != nil {
			return nil, fmt.Errorf("%w: line %d: expected the output of proxy or tap with --format json",
				frametext.ErrLine, number)
		}
		from := fmt.Sprint(object[frametext.KeyFrom])
		to := fmt.Sprint(object[frametext.KeyTo])
		id := fmt.Sprint(object[frametext.KeyID])

		reversed := requestKey{client: to, node: from, id: id}
		if i, isResponse := pending[reversed]; isResponse && object["more"] != true {
			requests[i].outcome = outcomeOf(object)
			delete(pending, reversed)
		}

		switch object[frametext.KeyKind] {
		case "get", "write", "count", "list":
			if start.IsZero() {
				start = at
			}
			node, ok := object[frametext.KeyReceiver].(string)
			if !ok {
				node = to
			}

			pending[requestKey{client: from, node: to, id: id}] = len(requests)
			requests = append(requests, capturedRequest{offset: at.Sub(start), node: node, object: object})
		}
	}
	return requests, lines.Err()
}

// replayKey identifies a replayed request and its response.
type replayKey struct {
	node string
	id   uint64
}

// sentRequest tells compareResponses about a request that is being replayed. If err is set, the request could not be
// sent and the replay must stop.
type sentRequest struct {
	key  replayKey
	at   time.Time
	want string // the outcome (see outcomeOf) of the captured response; "" if there is none
	err  error
}

// resend sends the requests with their original spacing divided by speed. It reports each request on the channel sent
// before writing it to the node, so that the receiver learns of the request before its response arrives. It closes sent
// at the end.
func resend(requests []capturedRequest, sessions map[string]session, speed float64, sent chan<- sentRequest) {
	defer close(sent)

	start := time.Now()
	for i, r := range requests {
		time.Sleep(time.Until(start.Add(time.Duration(float64(r.offset) / speed))))

		s, ok := sessions[r.node]
		if !ok {
			sent <- sentRequest{err: fmt.Errorf("%w: --nodes does not list %s, which the capture sends requests to",
				ErrSettings, r.node)}
			return
		}

		// Have encodeRequest fill in new request ids, a new deadline, and the user's shard in this cluster.
		delete(r.object, frametext.KeyID)
		delete(r.object, "request")
		delete(r.object, "deadline")
		delete(r.object, "earliest") // it is a reading of the captured cluster's clock
		delete(r.object, "survey")   // and this a revision of that cluster's views
		if kind := r.object[frametext.KeyKind]; kind == "get" || kind == "write" {
			delete(r.object, "shard")
		}

		id := uint64(i) + 2 // the handshake used request id 1
		frame, err := encodeRequest(s, id, r.object)
		sent <- sentRequest{key: replayKey{s.Node, id}, at: time.Now(), want: r.outcome, err: err}
		if err != nil {
			return
		}

		if _, err := s.Raw.Write(frame); err != nil {
			return // receiveFrames reports the broken connection
		}
	}
}

// compareResponses prints each response whose outcome differs from the capture's, and finally a summary.
func compareResponses(total int, sent <-chan sentRequest, responses <-chan received, out io.Writer,
	interrupted Early) error {
	var same, different int
	pending := map[replayKey]sentRequest{}
	latencies := hdrhistogram.New(1, maxLatencyMicros, 3)
	timeout := time.NewTimer(responseTimeout)

	for sent != nil || len(pending) > 0 {
		select {
		case <-interrupted:
			return nil

		case request, ok := <-sent:
			if !ok {
				sent = nil
				continue
			}
			if request.err != nil {
				return request.err
			}
			pending[request.key] = request
			timeout.Reset(responseTimeout)

		case <-timeout.C:
			fmt.Fprintf(out, "%d requests got no response within %v\n", len(pending), responseTimeout)
			clear(pending)

		case r := <-responses:
			if r.Err != nil {
				return fmt.Errorf("%w: %s closed the connection: %w", ErrSession, r.Node, r.Err)
			}
			request, ok := pending[replayKey{r.Node, r.Message.ID}]
			if !ok || r.Message.More {
				continue
			}
			delete(pending, request.key)
			recordLatency(latencies, r.At.Sub(request.at))

			text := frametext.Show(wire.NewCodec(), r.Body)
			var response map[string]any
			_ = json.Unmarshal(text, &response) // Show returns valid JSON

			got := outcomeOf(response)
			if request.want == "" || got == request.want {
				same++
			} else {
				different++
				fmt.Fprintf(out, "%s: got %s, but the capture has %s: %s\n", r.Node, got, request.want, text)
			}
		}
	}

	_, err := fmt.Fprintf(out, "%d requests: %d matched the capture, %d differed; p50 %.3f ms, p99 %.3f ms\n",
		total, same, different, millis(latencies.ValueAtPercentile(50)), millis(latencies.ValueAtPercentile(99)))
	return err
}
