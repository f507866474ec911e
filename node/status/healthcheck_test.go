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
