package status

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"tandem/node/config"
)

func TestTheHealthCheckWaitsForASlowNode(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	go func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()

		_, _ = bufio.NewReader(conn).ReadString('\n')
		time.Sleep(1500 * time.Millisecond)
		fmt.Fprintln(conn, `{"ready":true,"checks":[]}`)
	}()

	var c config.Config
	c.Listen = listener.Addr().String()
	var out strings.Builder
	if code := RunHealthCheck(c, &out); code != 0 {
		t.Errorf("exit code %d: %s", code, out.String())
	}
}

func TestCaughtUpFailsWhileAStopWouldFailWrites(t *testing.T) {
	t.Parallel()
	for response, want := range map[string]string{
		`{"obstacles":null}`:                        "",
		`{"obstacles":["stopping db-1 would …"]}`:   "stopping db-1 would",
		`{"error":"unknown command \"OBSTACLES\""}`: "", // a node of the last release
		`{"error":"restarting"}`:                    "restarting",
	} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()

		responses := map[string]string{"READY\n": `{"ready":true,"checks":[]}`, "SHARDS\n": "[]", "OBSTACLES\n": response}
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				command, _ := bufio.NewReader(conn).ReadString('\n')
				fmt.Fprintln(conn, responses[command])
				conn.Close()
			}
		}()

		var out strings.Builder
		code := RunHealthCheck(config.Config{Listen: listener.Addr().String(), CaughtUp: true}, &out)
		if (code == 0) != (want == "") || !strings.Contains(out.String(), want) {
			t.Errorf("%s: got exit code %d and %q, want %q", response, code, &out, want)
		}
	}
}
