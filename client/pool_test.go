package client

import (
	"testing"

	"tandem/gateway/router"
)

func TestOneCallerReusesOneWave(t *testing.T) {
	pool, waves := newPool(4), map[*router.Wave]bool{}
	for range 10 {
		w, err := take(t.Context(), t.Context(), pool)
		if err != nil {
			t.Fatal(err)
		}
		w = router.NextWave(w, 1)
		waves[w] = true
		giveBack(pool, w)
	}
	if len(waves) != 1 {
		t.Errorf("used %d waves", len(waves))
	}
}
