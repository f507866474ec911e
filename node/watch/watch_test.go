package watch

import (
	"testing"
)

// An onlooker that does not read, or wants more lines than it may have, loses some, and is told how many when there is
// room again.
func TestASlowOnlookerIsToldWhatItLost(t *testing.T) {
	o := Subscriber{Shard: -1, Writes: true, Lines: make(chan any, 3)}
	list := []Event{{Line: 1}, {Line: 2}, {Line: 3}, {Line: 4}, {Line: 5}}
	if o = deliver(o, list); len(o.Lines) != 3 || o.lost != 2 {
		t.Fatalf("%d lines wait, %d are lost", len(o.Lines), o.lost)
	}
	if o = reportLost(o, 0); o.lost != 2 {
		t.Fatal("it was told without room for that")
	}
	<-o.Lines
	if o = deliver(o, list[:1]); o.lost != 3 {
		t.Fatal("a line came before it was told what it lacks")
	}
	o = reportLost(o, 4)
	for range 2 {
		<-o.Lines
	}
	if last, isLost := (<-o.Lines).(lostEvent); !isLost || last.Lines != 7 || o.lost != 0 {
		t.Errorf("it was told %+v", last)
	}
	o = Subscriber{Shard: 3, Lines: make(chan any, 2*maxLinesPerSecond)}
	for range maxLinesPerSecond + 5 {
		o = deliver(o, []Event{{Shard: 3}, {Shard: 4}, {Shard: 3, ID: "x"}})
	}
	if len(o.Lines) != maxLinesPerSecond || o.lost != 5 {
		t.Errorf("%d lines in a second, %d are lost", len(o.Lines), o.lost)
	}
}
