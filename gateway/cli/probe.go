package cli

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"tandem/gateway/api"
	"tandem/gateway/client"
	"tandem/wire/proc"
)

// Probe asks the gateway that listens at an address of this machine for its health.
func Probe(listen string, secure bool) (api.Readiness, error) {
	r, scheme := api.Readiness{}, "http"
	if secure {
		scheme = "https"
	}
	address, err := proc.Reach(listen)
	if err != nil {
		return r, err
	}
	// asked directly, whatever proxy is set; and it is this machine that is asked, whose certificate names others
	direct := http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	answer, err := direct.Get(scheme + "://" + address + "/readyz")
	if err != nil {
		return r, err
	}
	defer answer.Body.Close()
	err = json.NewDecoder(io.LimitReader(answer.Body, client.MaxResponseBytes)).Decode(&r)
	known := answer.StatusCode == http.StatusOK || answer.StatusCode == http.StatusServiceUnavailable
	if err != nil || !known || len(r.Nodes) == 0 { // a gateway always names its nodes
		return api.Readiness{}, fmt.Errorf("what answers at %s is no gateway: /readyz brings %s and not what a gateway says",
			address, answer.Status)
	}
	return r, nil
}

// ReportProbe writes what is not as it should be, and returns an exit code, 0 where the gateway is ready: the
// health check of containers.
func ReportProbe(r api.Readiness, err error, out io.Writer) int {
	if err != nil {
		fmt.Fprintln(out, "gateway: it cannot be asked:", err)
		return 1
	}
	for _, c := range r.Checks {
		fmt.Fprintf(out, "gateway: %s: %s\n", c.Name, c.Reason)
	}
	if !r.Ready {
		return 1
	}
	return 0
}
