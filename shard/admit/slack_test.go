package admit

import "testing"

func TestOnePauseEarnsNoSlack(t *testing.T) {
	const now = 5000 * ms
	s := AddDelay(Slack{}, 2000*ms, now)
	s = AddDelay(s, 2000*ms, now) // it has delayed both a timer and a pong

	if got := SlackAt(s, now); got != 0 {
		t.Errorf("got %d ms", got/ms)
	}
}

func TestSlackFollowsSustainedDelays(t *testing.T) {
	for every, want := range map[int64]int64{200 * ms: maxSlack, 2000 * ms: 0} {
		var s Slack
		for range 20 {
			s = AddDelay(s, 50*ms, s.at+every)
		}

		if got := SlackAt(s, s.at); got != want {
			t.Errorf("a delay every %d ms: got %d ms, want %d", every/ms, got/ms, want/ms)
		}
		if got := SlackAt(s, s.at+4000*ms); got != 0 {
			t.Errorf("a delay every %d ms: got %d ms after 4 calm seconds", every/ms, got/ms)
		}
	}
}
