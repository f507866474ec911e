package rest

import (
	"fmt"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"

	"tandem/gateway/gatewaytest"
	"tandem/shard"
	"tandem/wire/api"
)

// escapeAll returns the longest JSON encoding of a text, with every UTF-16 code unit escaped.
func escapeAll(text string) string {
	out := strings.Builder{}
	for _, c := range text {
		if c >= 0x10000 {
			c -= 0x10000
			fmt.Fprintf(&out, `\u%04x`, 0xd800+c>>10)
			c = 0xdc00 + c&0x3ff
		}
		fmt.Fprintf(&out, `\u%04X`, c)
	}
	return `"` + out.String() + `"`
}

// TestLargestUsersRoundTrip stores the largest users in any encoding, and checks that POST and PUT accept what GET
// returns.
func TestLargestUsersRoundTrip(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	half, number := shard.MaxText/2, 0
	for name, texts := range map[string][2]string{
		"NUL":           {strings.Repeat("\x00", half), strings.Repeat("\x00", half)},
		"all in a name": {strings.Repeat("\x01", shard.MaxText), ""},
		"all in email":  {"", strings.Repeat(`"`, shard.MaxText)},
		"backslashes":   {strings.Repeat(`\`, half), strings.Repeat("/", half)},
		"two bytes":     {strings.Repeat("é", half/2), strings.Repeat("\u0080", half/2)},
		"three bytes":   {strings.Repeat("\u2028", half/3), strings.Repeat("\uffff", half/3)},
		"four bytes":    {strings.Repeat("😀", half/4), strings.Repeat("\U0010ffff", half/4)},
		"HTML and BOM":  {strings.Repeat("<", half-3) + "\ufeff", strings.Repeat("\u007f", half)},
		"replacement":   {strings.Repeat("\ufffd", half/3), "\u2029\r\n\t"},
	} {
		number++
		id := strings.Repeat("~", shard.MaxID-3) + fmt.Sprintf("%03d", number)
		body := fmt.Sprintf(` { "\u006e\u0061\u006d\u0065" : %s , "\u0065\u006d\u0061\u0069\u006c" : %s ,`+
			` "\u0067\u0072\u006f\u0075\u0070" : -9223372036854775808 , "\u0069\u0064" : %s } `,
			escapeAll(texts[0]), escapeAll(texts[1]), escapeAll(id))
		made := r.Must(201, "POST", "/api/user/", body)
		got := r.Must(200, "GET", "/api/user/"+id, "")
		if got.Body != made.Body {
			t.Errorf("%s: made %.100s, got %.100s", name, made.Body, got.Body)
		}
		if user, _, bad, err := api.DecodeUser(&api.UserDecoder{}, []byte(got.Body), needed); err != nil || bad != nil || user.Name != texts[0] ||
			user.Email != texts[1] || user.Group != -1<<63 {
			t.Errorf("%s: %v %v", name, bad, err)
		}
		for _, again := range []string{got.Body, body} {
			if put := r.Must(200, "PUT", "/api/user/", again); put.Body != got.Body {
				t.Errorf("%s: put back, it is %.100s", name, put.Body)
			}
		}
		r.Must(204, "DELETE", "/api/user/"+id, "")
		if back := r.Must(201, "POST", "/api/user/", got.Body); back.Body != got.Body {
			t.Errorf("%s: made again, it is %.100s", name, back.Body)
		}
	}
}

// TestTheLimitIsOnTheUser checks that one byte too many is rejected with the field names, regardless of the body's
// size.
func TestTheLimitIsOnTheUser(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	most := strings.Repeat("x", shard.MaxText)
	refused := func(method, body string, want ...string) {
		t.Helper()
		got := r.Must(422, method, "/api/user/", body)
		if fields := gatewaytest.CheckProblem(t, got); fmt.Sprint(fields) != fmt.Sprint(want) || !strings.Contains(got.Body, "16384") {
			t.Errorf("names %q, expected %q: %s", fields, want, got.Body)
		}
	}
	refused("POST", `{"id":"a","name":"`+most+`","email":"e","group":1}`, "name", "email")
	refused("PUT", `{"id":"a","name":"`+most+`x"}`, "name")
	r.Must(201, "POST", "/api/user/", `{"id":"a","name":"`+most[2:]+`","email":"é","group":1}`)
	refused("PUT", `{"id":"a","email":"éx"}`, "name", "email") // the update is small, but the updated user is too large
	r.Must(200, "PUT", "/api/user/", `{"id":"a","email":"ex"}`)
	refused("PUT", `{"id":"a","name":"`+most[1:]+`"}`, "name", "email")
	r.Must(412, "PUT", "/api/user/", `{"id":"a","name":"`+most[1:]+`"}`, "If-Match", `"9-9"`)
	r.Must(404, "PUT", "/api/user/", `{"id":"b","name":"`+most+`"}`)
	r.Must(413, "PUT", "/api/user/", `{"id":"a"`+strings.Repeat(" ", api.MaxBodyBytes)+`}`)
	r.Must(200, "PUT", "/api/user/", `{"id":"a"`+strings.Repeat(" ", api.MaxBodyBytes-10)+`}`)
}

// TestInvalidUnicodeIsRejected ensures that text comes back exactly as it was sent.
func TestInvalidUnicodeIsRejected(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	for _, name := range []string{`"\udc00"`, `"\ud800"`, `"\udc00\ud800"`, `"\ud800A"`, `"\ud800\u0041"`,
		`"\uD83D\uD83D"`, "\"\xff\"", "\"\xc0\x80\"", "\"\xed\xa0\x80\"", "\"\xf4\x90\x80\x80\"", "\"\x00\"", "\"a\x1fb\"",
		`"\u12"`, `"\u00g0"`, `"\v"`} {
		got := r.Must(400, "POST", "/api/user/", `{"name":`+name+`,"email":"e","group":1}`)
		if !strings.Contains(got.Body, "byte") {
			t.Errorf("%q: %s", name, got.Body)
		}
	}
	for _, body := range []string{"\ufeff\ufeff" + ada, "\x00" + ada, ada + "\x00", "\xff\xfe{\x00}\x00", ada + "," + ada} {
		r.Must(400, "POST", "/api/user/", body)
	}
	for _, group := range []string{"7.0", "7.5", "1e2", "1E400", "-0.0", "9223372036854775808", "-9223372036854775809",
		`"7"`, "[7]", "{}", "true", "null", "1" + strings.Repeat("0", 5000)} {
		got := gatewaytest.CheckProblem(t, r.Must(422, "POST", "/api/user/", `{"name":"n","email":"e","group":`+group+`}`))
		if !slices.Equal(got, []string{"group"}) {
			t.Errorf("%.40s names %q", group, got)
		}
	}
	for group, want := range map[string]string{"-0": "0", "9223372036854775807": "9223372036854775807",
		"-9223372036854775808": "-9223372036854775808", "0": "0"} {
		got := r.Must(201, "POST", "/api/user/", `{"name":"n","email":"e","group":`+group+`}`)
		if !strings.Contains(got.Body, `"group":`+want+`}`) {
			t.Errorf("%s became %s", group, got.Body)
		}
	}
}

// TestLargeBodiesAreBounded checks that an excess large body is rejected while small ones are still served.
func TestLargeBodiesAreBounded(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	large := ada + strings.Repeat(" ", api.SmallBodyBytes)
	for range cap(r.service.bodies) {
		r.service.bodies <- struct{}{}
	}
	if got := r.Must(503, "POST", "/api/user/", large); !strings.Contains(got.Body, "16384 bytes") {
		t.Errorf("%s", got.Body)
	}
	r.Must(201, "POST", "/api/user/", ada)
	<-r.service.bodies
	r.Must(200, "PUT", "/api/user/", large)
	if len(r.service.bodies) != cap(r.service.bodies)-1 {
		t.Error("a place is not given back")
	}
}

// TestAClaimedLengthTakesNoMemory checks that a large Content-Length alone allocates little. It takes the minimum of
// many runs, because other goroutines allocate too.
func TestAClaimedLengthTakesNoMemory(t *testing.T) {
	limits := bodyLimits{"application/json", api.MaxBodyBytes, make(chan struct{}, 1)}
	var before, behind runtime.MemStats
	least := uint64(api.MaxBodyBytes)
	for range 100 {
		request := httptest.NewRequest("POST", "/api/user", strings.NewReader("{}"))
		request.ContentLength = api.MaxBodyBytes
		runtime.ReadMemStats(&before)
		body, refused := readBody(limits, request)
		runtime.ReadMemStats(&behind)
		if refused != nil || string(body) != "{}" {
			t.Fatal(body, refused)
		}
		least = min(least, behind.TotalAlloc-before.TotalAlloc)
	}
	if least > 2*api.SmallBodyBytes {
		t.Errorf("%d bytes for a body of 2", least)
	}
}

// TestBodiesMayBeginWithAByteOrderMark sends each body twice: as it is, for the fast path, and padded to a size that
// net/http serves.
func TestBodiesMayBeginWithAByteOrderMark(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	for _, end := range []string{"\r\n", strings.Repeat(" ", 5000) + "\r\n"} {
		saved := func(text string) string { return byteOrderMark + text + end }
		r.Must(201, "POST", "/api/user/", saved(`{"id":"a","name":"n","email":"e","group":1}`))
		r.Must(200, "PUT", "/api/user/", saved(`{"id":"a","group":2}`))

		got := r.Must(200, "PATCH", "/api/user/a", saved(`{"name":"`+byteOrderMark+`m"}`))
		if !strings.Contains(got.Body, byteOrderMark+`m"`) {
			t.Errorf("a mark within a value is text: %q", got.Body)
		}

		lines := saved(`{"op":"update","user":{"id":"a","group":3}}`) + saved(`{"op":"delete","user":{"id":"a"}}`)
		got = r.Must(200, "POST", "/api/user/batch", lines)
		if !strings.Contains(got.Body, `"status":200`) || !strings.Contains(got.Body, `"status":204`) {
			t.Errorf("batch: %s", got.Body)
		}
	}

	for body, want := range map[string]string{byteOrderMark + "{}x": "byte 5", "\xff\xfe{\x00}\x00": "UTF-16"} {
		if got := r.Must(400, "POST", "/api/user/", body); !strings.Contains(got.Body, want) {
			t.Errorf("%q: expected %s in %s", body, want, got.Body)
		}
	}
}
