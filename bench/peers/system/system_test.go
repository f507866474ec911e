package system

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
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

// echo stands in for the slow disk's program. It exits at once, so the error has its arguments.
func TestServersStartOnTheSlowDisk(t *testing.T) {
	for want, s := range map[string]System{
		"\n2ms bin/tandem dev":               Tandem("bin"),
		"\n--only-syncs 2ms bin/etcd":        Etcd("bin"),
		"\n--only-syncs 2ms bin/nats-server": NATS("bin"),
	} {
		at := freeSite(t.TempDir())
		at.Disk = SlowDisk{"echo", "2ms"}
		_, processes, err := s.Start(t.Context(), s.Binary, at)
		Stop(processes)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", s.Name, err, want)
		}
	}
}

func freeSite(dir string) Site {
	at := Site{Dir: dir, Port: 7720} // below the ports that the kernel gives to other tests
	for CheckPorts(at) != nil && at.Port < 8000 {
		at.Port += Ports
	}
	return at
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

func TestCallerContinuesAfterAnError(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.Method == http.MethodPost {
			w.WriteHeader(http.StatusConflict)
		}
		_, _ = io.WriteString(w, r.URL.Path+string(body))
	}))
	defer server.Close()

	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	c := newHTTPCaller(conn)

	if err := c.Create(t.Context(), "a", []byte("{}")); err == nil || !strings.Contains(err.Error(), "409") {
		t.Errorf("create: got %v, want status 409", err)
	}
	if err := c.Update(t.Context(), "a", []byte("{}")); err != nil {
		t.Errorf("update: %v", err)
	}
	if got, err := c.Read(t.Context(), "a"); err != nil || string(got) != "/api/user/a" {
		t.Errorf("read: got %q, %v", got, err)
	}
}
