package front

import "testing"

// Handlers' responses pass unchanged, even if they begin like one of net/http's.
func TestOnlyBuiltinResponsesAreRewritten(t *testing.T) {
	for _, text := range []string{
		"", "HTTP/1.1", "HTTP/1.1 ", "HTTP/1.1 4", "HTTP/1.1 4xx Bad\r\n", "HTTP/1.1 200 OK" + builtinHeaders + "x",
		"HTTP/1.0 400 Bad Request" + builtinHeaders,
		"HTTP/1.1 404 Not Found\r\nContent-Type: application/problem+json\r\n\r\n400 Bad Request" + builtinHeaders,
		"HTTP/1.1 400 Bad Request\r\nDate: x" + builtinHeaders,
		"HTTP/1.1 100 Continue\r\n\r\n", "x HTTP/1.1 400 Bad Request" + builtinHeaders,
	} {
		if status, detail, is := parseBuiltinResponse([]byte(text)); is {
			t.Errorf("%q is taken for %d %s", text, status, detail)
		}
	}
	status, detail, is := parseBuiltinResponse([]byte("HTTP/1.1 400 Bad Request: missing required Host header" + builtinHeaders +
		"400 Bad Request: missing required Host header"))
	if !is || status != 400 || detail != "missing required Host header" {
		t.Errorf("%d %q %v", status, detail, is)
	}
}
