package config

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"tandem/internal/proc"
)

func TestAloneAfterIsParsed(t *testing.T) {
	parse := func(text string) (Config, error) {
		var c Config
		args := []string{"--name=a", "--nodes=a=h:1,b=h:2,c=h:3", "--alone-after=" + text}
		if _, err := kong.Must(&c).Parse(args); err != nil {
			t.Fatal(err)
		}
		_, _, err := Check(c)
		return c, err
	}

	for text, want := range map[string]time.Duration{"": math.MaxInt64, "0": 0, "0s": 0, "200ms": minAloneAfter, "1s": time.Second,
		"1h30m": 90 * time.Minute, "never": math.MaxInt64} {
		if c, err := parse(text); err != nil || LeaseTiming(c).AloneAfter != int64(want) {
			t.Errorf("%q: got %d ns, %v; want %v", text, LeaseTiming(c).AloneAfter, err, want)
		}
	}

	for _, text := range []string{"199ms", "1ns", "-1s", "1", "Never", "off", " 1s", "9999999h"} {
		_, err := parse(text)
		if !errors.Is(err, proc.ErrSettings) || !strings.Contains(err.Error(), "--alone-after: expected 0, never, or") {
			t.Errorf("%q: got %v, want an error that names the flag and its values", text, err)
		}
	}
}

func TestLongTimeoutsExtendAloneAfter(t *testing.T) {
	for text, want := range map[string]time.Duration{"1s": 6 * time.Second, "0": 0} {
		if got := LeaseTiming(Config{AloneAfter: text, PeerTimeout: 3 * time.Second}).AloneAfter; got != int64(want) {
			t.Errorf("%s with a peer timeout of 3s: got %d ns, want %v", text, got, want)
		}
	}
}
