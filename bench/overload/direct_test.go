package overload

import (
	"errors"
	"testing"

	"tandem/bench/callers/loop"
	"tandem/bench/check"
)

func TestDirectVerdict(t *testing.T) {
	for name, test := range map[string]struct {
		step directStep
		died error
		want int
	}{
		"steady":      {directStep{Result: loop.Sample{Rate: 80}}, nil, check.ExitPass},
		"collapse":    {directStep{Result: loop.Sample{Rate: 79}}, nil, check.ExitAssert},
		"view change": {directStep{Result: loop.Sample{Rate: 80}, ViewChanges: 1}, nil, check.ExitAssert},
		"failures":    {directStep{Result: loop.Sample{Rate: 80, Failure: "unavailable"}}, nil, check.ExitAssert},
		"crash":       {directStep{Result: loop.Sample{Rate: 80}}, errors.New("db-0 exited"), check.ExitWrong},
	} {
		test.step.MinShare = 0.8
		got := directVerdict([]directStep{{Result: loop.Sample{Rate: 100}}, test.step}, 50, test.died)
		if got.Code != test.want {
			t.Errorf("%s: got %+v, want code %d", name, got, test.want)
		}
	}

	if got := directVerdict([]directStep{{Result: loop.Sample{Rate: 100}}}, 101, nil); got.Code != check.ExitAssert {
		t.Errorf("slower than the gateway: got %+v", got)
	}
}
