package httpresponse

import (
	"errors"
	"reflect"
	"testing"
)

func TestResponsesAreParsedFromPartialReads(t *testing.T) {
	for text, want := range map[string]Response{
		"HTTP/1.1 201 Created\r\nContent-Length: 2\r\n\r\n{}":                       {201, false, []byte("{}")},
		"HTTP/1.1 503 Busy\r\nconnection: Close\r\ncontent-length:0\r\n\r\n":        {503, true, []byte{}},
		"HTTP/1.1 204 No Content\r\n\r\n":                                           {204, false, []byte{}},
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n": {200, false, []byte("{}")},
	} {
		for n := range len(text) {
			if r, err := Parse([]byte(text[:n])); r.Status != 0 || err != nil {
				t.Errorf("incomplete response %q: got %+v, %v; want status 0 and no error", text[:n], r, err)
			}
		}
		if r, err := Parse([]byte(text)); !reflect.DeepEqual(r, want) || err != nil {
			t.Errorf("%q: got %+v, %v; want %+v", text, r, err, want)
		}
	}

	for _, text := range []string{"\r\n\r\n", "SSH-2.0\r\n\r\n", "HTTP/1.1 \r\n\r\n",
		"HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\nab"} {
		if r, err := Parse([]byte(text)); !errors.Is(err, errResponse) {
			t.Errorf("%q: got %+v, %v; want errResponse", text, r, err)
		}
	}
}
