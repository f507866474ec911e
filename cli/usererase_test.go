package cli

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
)

func TestEraseShowsWhomAndAsks(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.Must(201, "POST", "/api/user", `{"id":"1043","name":"Alan\u001bTuring","email":"alan@example.org","group":1}`)

	var erasures atomic.Int32
	gateway := r.behind(func(q *http.Request) int { // the fake nodes cannot erase
		switch {
		case q.Method != http.MethodPut:
			return 0
		case strings.HasSuffix(q.URL.Path, "/denied"):
			return http.StatusForbidden
		}
		erasures.Add(1)
		return http.StatusNoContent
	})
	noTerminal, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer noTerminal.Close()
	many := ""
	for i := range 150 {
		many += fmt.Sprint(i, " ")
	}

	for _, c := range []struct {
		args           string
		in             io.Reader
		code, erasures int
		says           string
	}{
		{"1043", strings.NewReader("n\n"), 1, 0, "alan@example.org"},
		{"1043", strings.NewReader(""), 1, 0, "not confirmed"},
		{"1043", noTerminal, 1, 0, "--yes"},
		{"1043 1044 1043", strings.NewReader("y\n"), 0, 2, "1044  (no such user)"},
		{"1043 --yes", noTerminal, 0, 1, "erased 1043"},
		{"1043 denied --yes", noTerminal, 6, 1, "erased 1043"},
		{"1043 --yes --dry-run -o json", noTerminal, 0, 0, `{"id":"1043","erased":false,"existed":true}`},
		{many + "1043 --dry-run", noTerminal, 0, 0, "To erase: 1 user, and 150 ids without a user"},
	} {
		var out bytes.Buffer
		code := runCommand("user", strings.Fields("erase --gateway "+gateway+" "+c.args), c.in, &out, &out)
		said, erased := out.String(), int(erasures.Swap(0))

		isAdvised := strings.Contains(said, "Kafka")
		if code != c.code || erased != c.erasures || !strings.Contains(said, c.says) || isAdvised != (erased > 0) ||
			strings.Contains(said, "\x1b") {
			t.Errorf("%.40s: exit code %d after %d erasures, want %d after %d, and %q:\n%s", c.args, code, erased, c.code,
				c.erasures, c.says, said)
		}
	}
}
