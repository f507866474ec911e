package rest

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"golang.org/x/sys/unix"
)

// sink is a response writer that records only the status.
type sink struct {
	header http.Header
	status int
}

func (s *sink) Header() http.Header { return s.header }

func (s *sink) Write(b []byte) (int, error) { return len(b), nil }

func (s *sink) WriteHeader(status int) { s.status = status }

// BenchmarkGet measures a read through the whole handler and over loopback. It includes the work of the fake node,
// which runs in the same process.
func BenchmarkGet(b *testing.B) {
	r := newRig(b, ample, ample/2)
	r.store.Fill(10)
	handler, w := Routes(r.service), &sink{header: http.Header{}}
	request := httptest.NewRequest("GET", "/api/user/u7", nil)
	b.ReportAllocs()
	for b.Loop() {
		clear(w.header)
		if handler.ServeHTTP(w, request); w.status != 200 {
			b.Fatal(w.status)
		}
	}
}

// BenchmarkServe measures a request like wrk's over loopback with an empty handler, through the front and through
// net/http. It includes the work of the client.
func BenchmarkServe(b *testing.B) {
	const text = "POST /api/user/ HTTP/1.1\r\nHost: 127.0.0.1:8080\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}"
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := [2]byte{}
		_, _ = io.ReadFull(r.Body, body[:])
		writeResponse(w, r, "0198c0de-7a11-7000-8000-0123456789ab",
			&response{status: 201, body: body[:], etag: `"1-7"`, location: "a", nodesTouched: 2})
	})
	for _, by := range []string{"front", "library"} {
		b.Run(by, func(b *testing.B) {
			conn, err := net.Dial("tcp", serveHandler(b, handler, by == "front"))
			if err != nil {
				b.Fatal(err)
			}
			defer conn.Close()
			answer, before, behind := make([]byte, 4096), unix.Rusage{}, unix.Rusage{}
			b.ReportAllocs()
			_ = unix.Getrusage(unix.RUSAGE_SELF, &before)
			for b.Loop() {
				_, _ = io.WriteString(conn, text)
				if n, err := conn.Read(answer); n < 16 || err != nil || string(answer[:12]) != "HTTP/1.1 201" {
					b.Fatalf("%q %v", answer[:n], err)
				}
			}
			_ = unix.Getrusage(unix.RUSAGE_SELF, &behind)
			used := behind.Utime.Nano() + behind.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano()
			b.ReportMetric(float64(used)/float64(b.N), "cpu-ns/op")
		})
	}
}
