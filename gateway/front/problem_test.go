package front

import "testing"

// TestOnlyTheLibrarysOwnAnswersAreReworded: answers of handlers, and what merely begins like one of the library's, go
// through as they are.
func TestOnlyTheLibrarysOwnAnswersAreReworded(t *testing.T) {
	for _, text := range []string{
		"", "HTTP/1.1", "HTTP/1.1 ", "HTTP/1.1 4", "HTTP/1.1 4xx Bad\r\n", "HTTP/1.1 200 OK" + libraryHeaders + "x",
		"HTTP/1.0 400 Bad Request" + libraryHeaders,
		"HTTP/1.1 404 Not Found\r\nContent-Type: application/problem+json\r\n\r\n400 Bad Request" + libraryHeaders,
		"HTTP/1.1 400 Bad Request\r\nDate: x" + libraryHeaders,
		"HTTP/1.1 100 Continue\r\n\r\n", "x HTTP/1.1 400 Bad Request" + libraryHeaders,
	} {
		if status, detail, is := libraryAnswer([]byte(text)); is {
			t.Errorf("%q is taken for %d %s", text, status, detail)
		}
	}
	status, detail, is := libraryAnswer([]byte("HTTP/1.1 400 Bad Request: missing required Host header" + libraryHeaders +
		"400 Bad Request: missing required Host header"))
	if !is || status != 400 || detail != "missing required Host header" {
		t.Errorf("%d %q %v", status, detail, is)
	}
}
