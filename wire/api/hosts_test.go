package api

import (
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestForeignHost(t *testing.T) {
	allowed, err := AllowedHosts([]string{" Users.Example.org:8443"}, "0.0.0.0:8080", ":8080", "")
	if err != nil {
		t.Fatal(err)
	}
	nginx, err := os.ReadFile("../../deploy/proxies/nginx.conf")
	if err != nil {
		t.Fatal(err)
	}
	shipped := regexp.MustCompile(`server_name (\S+);`).FindStringSubmatch(string(nginx))[1]

	own := shipped + " 127.0.0.1:8080 192.0.2.1 [::1]:8080 [::ffff:192.0.2.1] LOCALHOST. gateway:80 app.localhost " +
		"host.docker.internal:8080 gateway.shop.svc gateway.shop.svc.cluster.local. users.example.org USERS.example.org.:80"
	foreign := "other.example other.example.:8080 127.0.0.1.other.example localhost.other.example 192.0.2.1.example " +
		"a.users.example.org example.org gateway.svc.cluster.local.other.example other.notinternal other.example:x"

	for hosts, want := range map[string]bool{own: false, foreign: true} {
		for host := range strings.FieldsSeq(hosts) {
			direct := &http.Request{Host: host}
			proxied := &http.Request{Host: "tandem", Header: http.Header{"X-Forwarded-Host": {"a", "b, " + host}}}
			for _, r := range []*http.Request{direct, proxied} {
				if got := ForeignHost(r, allowed); (got != "") != want {
					t.Errorf("%s %v: got %q", r.Host, r.Header, got)
				}
			}
		}
	}
}

func TestAllowedHostsAreWholeNames(t *testing.T) {
	for _, host := range []string{"*", "*.example.org", ".example.org", "https://example.org", "a.example b.example"} {
		if _, err := AllowedHosts([]string{host}); err == nil {
			t.Errorf("%q is accepted, but would match no request", host)
		}
	}
}

func BenchmarkForeignHost(b *testing.B) {
	r := &http.Request{Host: "127.0.0.1:8080", Header: http.Header{"Accept": {"*/*"}}}
	b.ReportAllocs()
	for b.Loop() {
		ForeignHost(r, nil)
	}
}
