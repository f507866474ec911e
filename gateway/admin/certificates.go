package admin

import (
	"maps"
	"slices"
	"strings"
	"time"

	"tandem/wire/api"
	"tandem/wire/certs"
)

const renewAdvice = "run `tandem-node certs renew` and distribute the files, which needs no restart"

// certificateKinds says what to call each kind of certificate, and how to renew it. The CA comes first, because no
// renewed certificate outlives it.
var certificateKinds = []struct{ key, name, action string }{
	{certs.OfCA, "the CA", `follow "Replace the CA" in SECURITY.md`},
	{certs.OfProcess, "the certificate", renewAdvice},
	{certs.OfHTTPS, "the HTTPS certificate or chain", "renew the files of --https-cert and --https-key, with " +
		"`tandem-node certs renew` if they are from the cluster's CA"},
}

// addExpiries reports the certificates that have expired or soon will. The latter are only hints, because scripts that
// wait for a healthy cluster must not hang for a month. holders has the certs.Expiries of other processes than nodes,
// by name; addExpiries adds to it.
func addExpiries(o *api.Overview, holders map[string]map[string]time.Time, reports []nodeReport) {
	for _, r := range reports {
		holders[r.Status.Node] = r.Status.TLS.Expires

		// A node also reports its clients' certificates. Each client becomes a holder, with its earliest expiry.
		for key, at := range r.Status.TLS.Expires {
			first, known := holders[key][certs.OfProcess]
			if strings.HasPrefix(key, certs.OfClient) && (!known || at.Before(first)) {
				holders[key] = map[string]time.Time{certs.OfProcess: at}
			}
		}
	}

	for _, kind := range certificateKinds {
		due := map[string][]string{} // the holders by date, since certificates tend to be issued together
		for _, holder := range slices.Sorted(maps.Keys(holders)) {
			at, found := holders[holder][kind.key]
			switch {
			case found && o.At.After(at):
				what := kind.name + " of " + holder + " expired at " + at.UTC().Format(time.DateTime) + " UTC"
				o.Expired = append(o.Expired, degraded(what, kind.action))
			case found && at.Sub(o.At) < certs.ExpiryWarning:
				date := at.UTC().Format(time.DateOnly)
				due[date] = append(due[date], holder)
			}
		}

		for _, date := range slices.Sorted(maps.Keys(due)) {
			what := kind.name + " of " + strings.Join(due[date], ", ") + " expires on " + date + " (UTC)"
			o.Hints = append(o.Hints, what+": "+kind.action)
		}
	}
}
