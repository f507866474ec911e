package command

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/wire/api"
)

const probeTimeout = 10 * time.Second

// Probe returns the readiness of the local gateway that listens on an address.
func Probe(listen string, secure bool) (api.Readiness, error) {
	address, err := proc.Reach(listen)
	if err != nil {
		return api.Readiness{}, err
	}

	scheme := "http"
	if secure {
		scheme = "https"
	}

	// Use no proxy. Skip verification, because the certificate does not name the local address.
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	direct := http.Client{Timeout: probeTimeout, Transport: transport}
	response, err := direct.Get(scheme + "://" + address + "/readyz")
	if err != nil {
		return api.Readiness{}, err
	}
	defer response.Body.Close()

	var r api.Readiness
	err = json.NewDecoder(io.LimitReader(response.Body, httpapi.MaxResponseBytes)).Decode(&r)
	expected := response.StatusCode == http.StatusOK || response.StatusCode == http.StatusServiceUnavailable
	if err != nil || !expected || len(r.Nodes) == 0 { // a gateway always lists its nodes
		return api.Readiness{}, fmt.Errorf("%s is not a gateway: /readyz returned %s without a readiness report",
			address, response.Status)
	}

	return r, nil
}

// ReportProbe prints the failing checks and returns the exit code of --health: 0 if the gateway is ready.
func ReportProbe(r api.Readiness, err error, out io.Writer) int {
	if err != nil {
		fmt.Fprintf(out, "%s: health check failed: %v\n", proc.Program(), err)
		return 1
	}

	for _, c := range r.Checks {
		fmt.Fprintf(out, "%s: %s: %s\n", proc.Program(), c.Name, c.Reason)
	}
	if !r.Ready {
		return 1
	}

	return 0
}
