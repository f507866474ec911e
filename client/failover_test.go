package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/wire/api"
)

// inProcess is a transport without a network, for tests in virtual time.
type inProcess http.HandlerFunc

func (serve inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	serve(w, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

// withGateways runs a test in virtual time, with a client of two gateways that serve stands for.
func withGateways(t *testing.T, serve inProcess, test func(*testing.T, *Client)) {
	synctest.Test(t, func(t *testing.T) {
		c, err := Connect(t.Context(), "http://a,http://b", Options{Transport: serve})
		if err != nil {
			t.Fatal(err)
		}
		defer time.Sleep(time.Minute) // for the last probes
		defer c.Close()
		test(t, c)
	})
}

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// succeed responds as a healthy gateway to a get, an update, a batch of one, a feed or a probe.
func succeed(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set(api.ShardsHeader, "1")
	w.Header().Set(api.StampHeader, "s")
	fmt.Fprintln(w, `{"id":"a","status":200,"op":"checkpoint","token":"t","caught_up":true}`)
}

func TestAFailingGatewayIsLeftUntilItRecovers(t *testing.T) {
	troubles := map[string]http.HandlerFunc{"hung": hang, "cut off": respond(503, "1", mayBeDone),
		"404": http.NotFound, "500": respond(500, "", "<html>"), "502": respond(502, "", "<html>")}
	calls := map[string]func(context.Context, *Client) error{
		"update": func(ctx context.Context, c *Client) error {
			_, err := c.Update(ctx, "a", Patch{Name: new("n")})
			return err
		},
		"replace": func(ctx context.Context, c *Client) error {
			_, err := c.Replace(ctx, User{ID: "a"})
			return err
		},
		"feed": func(ctx context.Context, c *Client) (err error) {
			for _, err = range c.Changes(ctx, Feed{}) {
			}
			return err
		},
	}

	for name, trouble := range troubles {
		for kind, call := range calls {
			var failing, last atomic.Value
			var wasted atomic.Int64
			serve := func(w http.ResponseWriter, r *http.Request) {
				isCall, fails := strings.HasPrefix(r.URL.Path, "/api/"), failing.Load() == r.Host
				if isCall {
					last.Store(r.Host)
				}
				if isCall && fails {
					wasted.Add(1)
				}
				map[bool]http.HandlerFunc{true: trouble, false: succeed}[fails](w, r)
			}

			withGateways(t, serve, func(t *testing.T, c *Client) {
				callOften := func() {
					for range 10 {
						time.Sleep(time.Second)
						limit := map[bool]time.Duration{true: time.Second, false: 250 * time.Millisecond}[kind == "feed"]
						ctx, cancel := context.WithTimeout(t.Context(), limit)
						if err := call(ctx, c); err != nil {
							t.Errorf("%s, %s: %v", name, kind, err)
						}
						cancel()
					}
				}

				callOften()
				home := last.Load()
				failing.Store(home)
				callOften()
				failing.Store("")
				callOften()
				if wasted.Load() != 1 || last.Load() != home {
					t.Errorf("%s, %s: %d attempts failed at %s, and the last went to %s", name, kind, wasted.Load(), home,
						last.Load())
				}
			})
		}
	}
}

func TestARequestThatHangsAloneIsRepeatedInTime(t *testing.T) {
	var requests atomic.Int64
	withGateways(t, func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			hang(w, r)
		}
		succeed(w, r)
	}, func(t *testing.T, c *Client) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Get(ctx, "a"); err != nil {
			t.Error(err)
		}
	})
}

func TestASlowGatewayFailsNoCall(t *testing.T) {
	withGateways(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/api/") {
			select {
			case <-time.After(9 * time.Second):
			case <-r.Context().Done():
			}
		}
		succeed(w, r)
	}, func(t *testing.T, c *Client) {
		if _, err := c.Get(t.Context(), "a"); err != nil {
			t.Error(err)
		}
		if _, err := c.Update(t.Context(), "a", Patch{Name: new("n")}); err != nil {
			t.Error(err)
		}
	})
}

// after responds like then, unless the client hangs up within a delay.
func after(delay time.Duration, then http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(delay):
			then(w, r)
		case <-r.Context().Done():
		}
	}
}

// writeCalls has a write for each of the two loops that make attempts.
var writeCalls = map[string]func(context.Context, *Client) error{
	"update": func(ctx context.Context, c *Client) error {
		_, err := c.Update(ctx, "a", Patch{Name: new("n")})
		return err
	},
	"batch": func(ctx context.Context, c *Client) error {
		_, err := c.Batch(ctx, OpDelete("a"))
		return err
	},
}

func TestManySlowWritesAllSucceed(t *testing.T) {
	slow := after(2500*time.Millisecond, succeed)
	for name, serve := range map[string]http.HandlerFunc{
		"slow cluster": func(w http.ResponseWriter, r *http.Request) {
			map[bool]http.HandlerFunc{true: slow, false: succeed}[strings.HasPrefix(r.URL.Path, "/api/")](w, r)
		},
		"a slow gateway, which a still slower one outruns in probes": func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Host == "a":
				slow(w, r)
			case strings.HasPrefix(r.URL.Path, "/api/"):
				after(2900*time.Millisecond, succeed)(w, r)
			}
		},
	} {
		for kind, write := range writeCalls {
			var failed atomic.Int64
			withGateways(t, inProcess(serve), func(t *testing.T, c *Client) {
				var calls sync.WaitGroup
				for range 250 {
					calls.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
						defer cancel()
						if write(ctx, c) != nil {
							failed.Add(1)
						}
					})
					time.Sleep(40 * time.Millisecond)
				}
				calls.Wait()
			})
			if n := failed.Load(); n > 0 {
				t.Errorf("%s, %s: %d of 250 failed", name, kind, n)
			}
		}
	}
}

func TestTwoOpenAttemptsAtAWrite(t *testing.T) {
	missing := func(w http.ResponseWriter, r *http.Request) {
		const problem = `{"detail":"user a not found","code":"user_not_found"}`
		if strings.HasSuffix(r.URL.Path, "/batch") {
			fmt.Fprintf(w, `{"status":404,"problem":%s}`, problem)
		} else {
			respond(404, "", problem)(w, r)
		}
	}
	const slow = 3 * time.Second

	for name, c := range map[string]struct {
		first, second http.HandlerFunc
		class         error
		uncertain     bool
	}{
		"the first succeeds":             {after(slow, succeed), hang, nil, false},
		"the second succeeds":            {hang, succeed, nil, false},
		"the second is refused":          {after(slow, succeed), respond(503, "60", notExecuted), nil, false},
		"the second finds the stamp old": {after(slow, succeed), stale("newer"), nil, false},
		"only the first is rejected":     {after(slow, missing), after(slow, succeed), nil, false},
		"both are rejected":              {after(slow, missing), after(slow, missing), ErrNotFound, false},
		"the first may yet be applied":   {hang, missing, ErrNotFound, true},
		"the second may yet be applied":  {after(slow, missing), hang, ErrNotFound, true},
	} {
		for kind, write := range writeCalls {
			var arrived, open atomic.Int64
			var identity atomic.Value
			serve := func(w http.ResponseWriter, r *http.Request) {
				if !strings.HasPrefix(r.URL.Path, "/api/") {
					return
				}
				if r.Header.Get(api.StampHeader) == api.NoStamp {
					stale("s")(w, r)
					return
				}
				open.Add(1)
				defer open.Add(-1)

				mine := r.Header.Get("Idempotency-Key") + " " + r.Header.Get(api.StampHeader)
				if other := identity.Swap(mine); other != nil && other != mine {
					t.Errorf("%s, %s: the attempts have the keys and stamps %q and %q", name, kind, other, mine)
				}
				map[bool]http.HandlerFunc{true: c.first, false: c.second}[arrived.Add(1) == 1](w, r)
			}

			withGateways(t, serve, func(t *testing.T, client *Client) {
				err := write(t.Context(), client)
				if !errors.Is(err, c.class) || errors.Is(err, ErrUncertain) != c.uncertain {
					t.Errorf("%s, %s: got %v, want %v and uncertain = %t", name, kind, err, c.class, c.uncertain)
				}
				if open.Load() > 0 {
					t.Errorf("%s, %s: an attempt outlasts its call, and could undo the next", name, kind)
				}
			})
		}
	}
}

func TestRetriesDoNotMultiplyAnOverload(t *testing.T) {
	for name, overloaded := range map[string]http.HandlerFunc{
		"rejecting": respond(503, "1", `{"detail":"overloaded","code":"overloaded"}`),
		"holding":   hang,
		"slow": func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(time.Second)
			succeed(w, r)
		},
	} {
		var attempts atomic.Int64
		withGateways(t, func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/api/") {
				attempts.Add(1)
				overloaded(w, r)
			}
		}, func(t *testing.T, c *Client) {
			var calls sync.WaitGroup
			for range 1000 {
				calls.Go(func() { _, _ = c.Get(t.Context(), "a") })
				time.Sleep(5 * time.Millisecond)
			}
			calls.Wait()
		})
		if n := attempts.Load(); n > 1100 {
			t.Errorf("%s: 1000 calls made %d attempts", name, n)
		}
	}
}

func stale(fresh string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(api.StampHeader, fresh)
		respond(428, "60", `{"detail":"stale","code":"stale_stamp"}`)(w, r)
	}
}

func TestAWriteInDoubtKeepsItsStampAndToken(t *testing.T) {
	script := []http.HandlerFunc{stale("1"), stale("2"), respond(502, "", ""), stale("3"), respond(204, "", "")}
	var sent []string
	tokens := 0
	options := Options{
		Transport: inProcess(func(w http.ResponseWriter, r *http.Request) {
			script[len(sent)](w, r)
			sent = append(sent, r.Header.Get(api.StampHeader)+strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
		}),
		TokenSource: TokenFunc(func(context.Context) (string, error) {
			if tokens++; tokens > 2 {
				return "", io.EOF
			}
			return fmt.Sprint("/", tokens), nil
		}),
	}

	synctest.Test(t, func(t *testing.T) {
		c, _ := Connect(t.Context(), "http://a", options)
		defer c.Close()

		if user, err := c.Create(t.Context(), User{}); !errors.Is(err, ErrUncertain) || user.ID == "" {
			t.Errorf("got %+v and %v, want the id of an uncertain create", user, err)
		}
		if err := c.Delete(t.Context(), "a"); err != nil || fmt.Sprint(sent) != "[new/1 1/1 2/1 2/1 3/2]" {
			t.Errorf("got %v after sending the stamps and tokens %v", err, sent)
		}
		if err := c.Delete(t.Context(), "a"); !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrUncertain) {
			t.Errorf("without a token: got %v", err)
		}
	})
}

func TestABatchWhoseKeyIsRejectedGoesWithoutOne(t *testing.T) {
	c, arrivals := scripted(t, 1, Options{}, respond(400, "", `{"detail":"a batch with a key must not have a user twice"}`), hangUp)

	_, err := c.Replace(t.Context(), User{ID: "a"})
	if first, second := <-arrivals, <-arrivals; first.key == "" || second.key != "" || !errors.Is(err, ErrUncertain) {
		t.Errorf("got %v after the keys %q and %q", err, first.key, second.key)
	}
}

func TestModifyStartsOverOnlyAfterAConflict(t *testing.T) {
	version := func(n int) http.HandlerFunc {
		return respond(200, "", fmt.Sprintf(`{"id":"a","group":%d,"meta":{"etag":"\"1-%d-5f3a9c01\""}}`, n, n))
	}
	c, arrivals := scripted(t, 1, Options{}, version(1), hangUp, respond(412, "", `{"detail":"changed"}`),
		version(5), respond(503, "60", mayBeDone))

	_, err := c.Modify(t.Context(), "a", func(u User) (Patch, error) { return Patch{Group: new(u.Group + 1)}, nil })
	var last arrival
	for len(arrivals) > 0 {
		last = <-arrivals
	}
	if !errors.Is(err, ErrUncertain) || last.body+last.header.Get("If-Match") != `{"id":"a","group":6}"1-5-5f3a9c01"` {
		t.Errorf("got %v after %+v", err, last)
	}
}
