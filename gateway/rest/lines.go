package rest

import (
	"net/http"
	"time"

	"github.com/google/uuid"

	"tandem/gateway/admission"
	"tandem/router"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/shard/search"
	"tandem/shard/unique"
	"tandem/wire"
	"tandem/wire/api"
)

// A batch's lines for one shard are sent in groups called waves, and each wave passes admission control separately.
// Admission is first come, first served, so limiting the cost of a wave lets other batches take turns. A line costs 1,
// or as much as it has unique values, plus 1 for every bytesPerCost bytes, because a long line delays other requests
// more.
const (
	maxWaveCost  = 32
	bytesPerCost = 1024
	maxFreeWaves = 64 // most finished waves kept for reuse
)

// timePerLine is the time to parse a line and encode its result on a busy gateway. A batch reserves this much of its
// deadline for each line, and stops waiting for the nodes that much earlier, so that its response is still on time.
const timePerLine = 60 * time.Microsecond

// batchLine is one operation of a request that has many: a write of a batch, or a get of getUsers.
type batchLine struct {
	text  []byte // as in the request; nil for a get
	valid bool   // if false, the line is never sent and result holds its error response

	kind         writeKind // getKind for a get
	user         shard.Record
	fields       uint8 // see wire.Message.Fields
	shard        int
	uniqueValues int // how many the user may gain, each of which takes a request to reserve it
	conditions   api.Preconditions
	filter       []search.Term
	edits        []shard.Edit
	claimed      string // the attributes that the line would give a user without any

	hasRandomID bool            // the line names no id, so the gateway chooses one
	request     shard.RequestID // from the batch's Idempotency-Key, or else zero until the line is sent

	round   round
	chained bool       // an earlier line of the round has the same user
	next    *batchLine // the next line of the round with the same user, or nil

	result response
}

// getKind is the kind of a line that reads its user.
var getKind = writeKind{success: http.StatusOK}

// usualUserBytes is the space that is allocated for the JSON of a line's user.
const usualUserBytes = 256

// round is a part of a batch that begins when the previous one has ended.
type round uint8

const (
	firstRound round = iota
	secondRound
)

// deferRivals moves each line that has the same unique value as another user's earlier line to the second round, with
// all later lines of its user. The earlier line then gets the value, and the two do not void each other's reservations.
// It counts each line's unique values, and reports whether it has moved any line.
func deferRivals(constraints []shard.Constraint, lines []batchLine) bool {
	if len(constraints) == 0 {
		return false
	}

	claimants := make(map[string]string, len(lines)) // the first user, by reservation
	deferred := map[string]bool{}                    // by user
	for i := range lines {
		line, id := &lines[i], lines[i].user.ID
		claimed := shard.Record{Email: line.user.Email, Group: line.user.Group, Attributes: line.claimed}
		for _, v := range unique.Gained(constraints, &shard.Record{}, &claimed) {
			line.uniqueValues++
			if first, claimed := claimants[v.Reservation]; !claimed {
				claimants[v.Reservation] = id
			} else if first != id && v.Reservation != "" {
				deferred[id] = true
			}
		}

		if deferred[id] {
			line.round = secondRound
		}
	}

	return len(deferred) > 0
}

// chainLinesByUser links the lines that write the same user, so that they are executed in order.
func chainLinesByUser(lines []batchLine) {
	latest := make(map[string]*batchLine, len(lines))
	for i := range lines {
		line := &lines[i]
		if !line.valid {
			continue
		}

		if previous := latest[line.user.ID]; previous != nil && previous.round == line.round {
			previous.next = line
			line.chained = true
		}
		latest[line.user.ID] = line
	}
}

// executeLines executes the valid lines of a round and stores their results. It groups them by shard, because writes
// that reach a shard together are committed together. Shards run concurrently, so an unresponsive shard does not delay
// the lines of other shards.
func executeLines(service *Service, c *call, lines []batchLine, current round) {
	// Map iteration order is random, so concurrent batches start with different shards.
	byShard := map[int][]*batchLine{}
	for i := range lines {
		if line := &lines[i]; line.valid && line.round == current && !line.chained {
			byShard[line.shard] = append(byShard[line.shard], line)
		}
	}

	// The shards stop early enough for the results to be encoded by the deadline.
	margin := min(time.Duration(len(lines))*timePerLine, service.Config.Deadline/4)
	done := make(chan struct{}, len(byShard))
	for _, queue := range byShard {
		go executeShard(service, c, queue, c.start-int64(margin), done)
	}
	for range byShard {
		<-done
	}
}

// executeShard executes the lines of one shard, wave by wave, and signals done. A line joins the queue only when the
// previous line for the same user has finished. start is the time from which the deadline is counted.
func executeShard(service *Service, c *call, queue []*batchLine, start int64, done chan<- struct{}) {
	var pass admission.Pass
	for len(queue) > 0 {
		// Wait for the admission of the first n lines.
		n, cost := nextWaveSize(queue)
		ticket := admit.Ticket{Class: admit.Lines, Node: leaderOf(service, queue[0].shard), Cost: cost,
			Deadline: start + int64(service.Config.Deadline), Patience: c.pass.Ticket.Patience}
		if !admission.Enter(service.Gate, &pass, ticket, c.req) {
			rejectLines(queue, rejectionFor(&pass))
			break
		}

		// Send them.
		wave := router.NextWave(spareWave(service), n)
		limitWave(wave, c, deadlineOf(&pass))
		for i, line := range queue[:n] {
			wave.Operations[i].Message = lineMessage(line)
			wave.Operations[i].Conditions = line.conditions
		}
		router.Do(service.Router, wave, start) // sends nothing once the deadline has passed
		admission.Leave(service.Gate, &pass)

		// Store their results, and queue the lines that have waited for them.
		include := includeOf(service, c.include)
		for i, line := range queue[:n] {
			var buffer []byte // stays nil for a write, whose result does not include the user
			if line.kind == getKind {
				buffer = make([]byte, 0, usualUserBytes)
			}
			router.ExplainMismatch(service.Router, &wave.Operations[i])
			line.result = outcomeResponse(line.user.ID, &wave.Operations[i], line.kind.success, include, buffer)

			if line.next != nil {
				queue = append(queue, line.next)
			}
		}
		queue = queue[n:]
		recycleWave(service, wave)
	}

	done <- struct{}{}
}

// spareWave returns a finished wave for reuse, or nil if there is none.
func spareWave(service *Service) *router.Wave {
	select {
	case wave := <-service.waves:
		return wave
	default:
		return nil
	}
}

// recycleWave keeps a finished wave for spareWave, unless maxFreeWaves are kept already.
func recycleWave(service *Service, wave *router.Wave) {
	select {
	case service.waves <- wave:
	default:
	}
}

// nextWaveSize returns how many lines from the front of a queue fit into one wave, and their cost.
func nextWaveSize(queue []*batchLine) (n, cost int) {
	for _, line := range queue {
		lineCost := min(max(1, line.uniqueValues)+len(line.text)/bytesPerCost, maxWaveCost)
		if cost+lineCost > maxWaveCost {
			break
		}
		n++
		cost += lineCost
	}
	return n, cost
}

// rejectLines sets the result of all lines in a queue, and of the lines chained to them.
func rejectLines(queue []*batchLine, result *response) {
	for _, first := range queue {
		for line := first; line != nil; line = line.next {
			line.result = *result
		}
	}
}

// lineMessage returns the message that asks a node to execute a line.
func lineMessage(line *batchLine) wire.Message {
	if line.kind == getKind {
		return wire.Message{Kind: wire.Get, Shard: uint64(line.shard), Record: line.user}
	}
	if line.request == (shard.RequestID{}) {
		line.request = uuid.New()
	}
	return wire.Message{Kind: wire.Write, Shard: uint64(line.shard), Request: line.request, Op: line.kind.op,
		Fields: line.fields | shard.Brief, Record: line.user, If: line.filter, Edits: line.edits}
}

// countNodesTouched returns how many distinct nodes executed the lines, assuming that the views have not changed since.
func countNodesTouched(service *Service, lines []batchLine) int {
	views := service.Router.Views.Load().Views
	touched := map[int]bool{}
	for i := range lines {
		line := &lines[i]
		if line.result.nodesTouched > 0 {
			touched[views[line.shard].Leader] = true
		}
		if line.result.nodesTouched > 1 {
			touched[views[line.shard].Backup] = true
		}
	}
	return len(touched)
}

// slowestTiming returns the longest timing that the router reported for a line, or nil if it reported none.
func slowestTiming(lines []batchLine) (slowest *router.Timing) {
	for i := range lines {
		if timing := lines[i].result.timing; timing != nil && (slowest == nil || timing.Duration > slowest.Duration) {
			slowest = timing
		}
	}
	return slowest
}
