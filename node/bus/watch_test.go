package bus

import (
	"testing"
)

// A subscriber that does not read, or exceeds the rate limit, loses lines and is told how many once its queue has room.
func TestSlowSubscriberIsToldOfLostLines(t *testing.T) {
	sub := Watcher{Shard: -1, Writes: true, Lines: make(chan any, 3)}
	list := []WatchEvent{{Line: 1}, {Line: 2}, {Line: 3}, {Line: 4}, {Line: 5}}
	sub = deliverEvents(sub, list)
	if len(sub.Lines) != 3 || sub.lost != 2 {
		t.Fatalf("got %d lines queued and %d lost, want 3 and 2", len(sub.Lines), sub.lost)
	}

	sub = reportLost(sub)
	if sub.lost != 2 {
		t.Fatal("loss reported although the queue is full")
	}

	<-sub.Lines
	sub = deliverEvents(sub, list[:1])
	if sub.lost != 3 {
		t.Fatal("line delivered before the loss was reported")
	}

	sub = reportLost(sub)
	for range 2 {
		<-sub.Lines
	}
	if last, isLost := (<-sub.Lines).(lostEvent); !isLost || last.Lines != 3 || sub.lost != 0 {
		t.Errorf("got last line %+v, want a report of 3 lost lines", last)
	}

	sub = Watcher{Shard: 3, Lines: make(chan any, 2*maxLinesPerSecond)}
	for range maxLinesPerSecond + 5 {
		sub = deliverEvents(sub, []WatchEvent{{Shard: 3}, {Shard: 4}, {Shard: 3, ID: "x"}})
	}
	if len(sub.Lines) != maxLinesPerSecond || sub.lost != 5 {
		t.Errorf("got %d lines in a second and %d lost, want maxLinesPerSecond and 5", len(sub.Lines), sub.lost)
	}
}

func TestWritesAreWantedWhileSomebodyWatchesThem(t *testing.T) {
	hub := newWatchHub()
	go RunWatch(&hub)
	join := func(writes, want bool) chan any {
		t.Helper()
		lines := make(chan any, 1)
		hub.Joins <- Watcher{Writes: writes, Lines: lines}
		<-lines
		if got := hub.WantsWrites.Load(); got != want {
			t.Errorf("writes are wanted: %v, want %v", got, want)
		}
		return lines
	}

	lines := join(true, true)
	join(false, true)
	hub.Joins <- Watcher{Lines: lines, Cancel: true}
	join(false, false)
}
