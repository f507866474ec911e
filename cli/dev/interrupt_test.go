package dev

import (
	"context"
	"os"
	"syscall"
	"testing"
)

func TestOnlyASecondSignalForcesAnExit(t *testing.T) {
	for _, isClosedFirst := range []bool{false, true} {
		signals, closed, forced := make(chan os.Signal), make(chan string), make(chan struct{})
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			watchSignals(signals, closed, cancel)
			close(forced)
		}()

		if isClosedFirst {
			closed <- "standard output"
		}
		for i, s := range []os.Signal{syscall.SIGTERM, syscall.SIGHUP, syscall.SIGINT} {
			select {
			case signals <- s:
			case <-forced:
				t.Fatalf("output closed first %v: the exit was forced before signal %d", isClosedFirst, i+1)
			}
		}
		<-forced
		<-ctx.Done()
	}
}
