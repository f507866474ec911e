package check

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
)

// textNode serves fixed responses to text commands, and an empty list to any other.
func textNode(t *testing.T, responses map[string]string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			command, _ := bufio.NewReader(conn).ReadString('\n')
			response, ok := responses[strings.TrimSpace(command)]
			if !ok {
				response = "[]"
			}
			fmt.Fprintln(conn, response)
			conn.Close()
		}
	}()

	return listener.Addr().String()
}

func TestSharedValuesAreFound(t *testing.T) {
	addr := textNode(t, map[string]string{
		"UNIQUE LIST": `{"constraints":[{"field":"email","state":"verified"},{"field":"attributes.n","state":"verified"},` +
			`{"field":"attributes.x","state":"checking"}]}`,
		"LIST 0 1000": `{"error":"too large","expected":"a smaller limit"}`,
		"LIST 0 250":  `[{"id":"a","email":"a@x","lsn":1},{"id":"moved","email":"m@x","lsn":2},{"id":"none"}]`,
		"LIST 3 1000": `[{"id":"b","email":"A@x"},{"id":"heir","email":"m@x"},{"id":"c","attributes":{"n":1,"x":1}}]`,
		"GET a":       `{"id":"a","lsn":1}`,
		"GET moved":   `{"id":"moved","lsn":3}`,
	})

	got := verifyUnique(map[int][]string{0: {addr}, 1: {addr}}, 0)
	want := []string{"users a and b have the same email", "attributes.n of user c is not a string"}
	if !slices.Equal(got.Wrong, want) || !slices.Equal(got.Skipped, []string{"attributes.x"}) {
		t.Errorf("got %+v, want the findings %q", got, want)
	}
}
