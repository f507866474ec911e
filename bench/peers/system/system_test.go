package system

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestAwaitReportsAnExit(t *testing.T) {
	p, err := Launch(Command{Argv: []string{"sh", "-c", "echo bad flag"}, Log: filepath.Join(t.TempDir(), "log"),
		Stop: syscall.SIGKILL})
	if err != nil {
		t.Fatal(err)
	}
	defer Stop([]Process{p})

	err = Await(t.Context(), []Process{p}, func(context.Context) error { return errors.New("refused") })
	if err == nil || !strings.Contains(err.Error(), "bad flag") {
		t.Errorf("got %v, want the process's log", err)
	}
}

func TestAPortInUseIsRejected(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	if err := CheckPorts(Site{Port: listener.Addr().(*net.TCPAddr).Port}); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("got %v", err)
	}
}
