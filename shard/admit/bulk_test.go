package admit

import "testing"

func TestDutyFallsToAFloorAndRecovers(t *testing.T) {
	for _, quota := range []float64{0, 0.3, 8} {
		limit, now := JobLimit(quota), int64(1000*ms)
		d := Cut(Duty{}, limit, now)
		if again := Cut(d, limit, now+ms); again != d || ShareAt(d, limit, now) >= limit {
			t.Errorf("quota %v: got %v and then %v, want one cut for one stall", quota, d, again)
		}

		for range 100 {
			now += CutEvery
			d = Cut(d, limit, now)
		}
		if low, later := ShareAt(d, limit, now), ShareAt(d, limit, now+10_000*ms); low != leastDuty*limit || later != limit {
			t.Errorf("quota %v: got the share %v and later %v, with a limit of %v", quota, low, later, limit)
		}
	}
}

func TestCompactionsThatFallBehindStopYielding(t *testing.T) {
	if got := Pause(CompactionShare(leastDuty, JobLimit(0), 1), ms); got != 0 {
		t.Errorf("without a quota: got a pause of %d ns, want none", got)
	}
	if got := CompactionShare(0.01, JobLimit(0.3), 3); got < 0.3 {
		t.Errorf("got the share %v, want the whole quota", got)
	}
}

// batchesBeside returns how many batches of 20 ms four senders start in a minute, beside requests of the given latency
// and interval.
func batchesBeside(latency, every int64) (count int) {
	var turns Turns
	ends := map[int64]int{}
	for range 4 {
		turns = AskTurn(turns, nil, TurnLines, 0)
	}

	for now := int64(0); now < 60_000*ms; now += ms {
		if latency > 0 && now%every == 0 {
			turns = NoteRequest(turns, latency, now)
		}
		for range ends[now] {
			turns = AskTurn(EndTurn(turns, TurnLines, 20*ms, now), nil, TurnLines, now)
		}

		var started []Waiter
		turns, started, _ = StartTurns(turns, now)
		ends[now+20*ms] = len(started)
		count += len(started)
	}
	return count
}

func TestBulkRequestsYieldOnlyToRequestsThatWait(t *testing.T) {
	alone, slow := batchesBeside(0, ms), batchesBeside(Waited, ms)
	if alone != 12_000 || slow < 550 || slow > 700 {
		t.Errorf("got %d batches alone and %d beside slow requests, want 12,000 and about 600", alone, slow)
	}

	for _, every := range []int64{ms, 500 * ms, 2200 * ms, 10_000 * ms} {
		if got := batchesBeside(Waited-1, every); got != alone {
			t.Errorf("got %d batches beside a quick request every %d ms, want %d", got, every/ms, alone)
		}
	}
	if got := batchesBeside(Waited, 10_000*ms); got < alone*9/10 {
		t.Errorf("got %d batches beside a slow request every 10 s, want nearly %d", got, alone)
	}
}

func TestHungBulkRequestBlocksNoOtherForever(t *testing.T) {
	turns := AskTurn(AskTurn(NoteRequest(Turns{}, Waited, 0), "hung", TurnLines, 0), "next", TurnLines, 0)
	for now := int64(0); now <= maxTurnWait; now += CutEvery {
		var started []Waiter
		turns, started, _ = StartTurns(NoteRequest(turns, Waited, now), now)
		if want := now == 0 || now == maxTurnWait; want != (len(started) == 1) {
			t.Fatalf("at %d ms, started %v", now/ms, started)
		}
	}
}

func TestSmallBatchesShareATurn(t *testing.T) {
	for lines, want := range map[int]int{TurnLines / 4: 4, TurnLines: 1, 2 * TurnLines: 1} {
		turns := NoteRequest(Turns{}, Waited, 0)
		for sender := range 12 {
			turns = AskTurn(turns, sender, lines, 0)
		}
		if _, started, _ := StartTurns(turns, 0); len(started) != want {
			t.Errorf("batches of %d lines: %d started, want %d", lines, len(started), want)
		}
	}
}
