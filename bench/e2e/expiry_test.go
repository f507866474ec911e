package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/cli/dev"
	"tandem/client"
)

func TestEveryCertificateWarnsUntilItIsRenewed(t *testing.T) {
	if ranInOwnProcess(t) {
		return
	}

	succeed(t, buildAll())
	dir := filepath.Join(t.TempDir(), "certs")
	certs := func(command string) { nodeCommand(t, append(strings.Fields("certs "+command), "--dir", dir), 0) }
	certs("init --days 2")
	certs("issue client shop --days 5")
	t.Setenv(dev.CertsVariable, dir)

	address := func() string { return fmt.Sprint("127.0.0.1:", freePorts(t, 1)) }
	secured, aggregator := address(), address()
	plan, err := dev.WithAggregators(planTest(t, 3), 1, freePorts(t, 1))
	succeed(t, err)
	plan.Metrics = []string{address(), address(), address()}
	plan.Aggregators.Commands[0] = append(plan.Aggregators.Commands[0], "--metrics-listen", aggregator)
	c := startPlan(t, plan)

	gateway, err := dev.Launch(t.TempDir(), "secured", append(dev.Commands(plan)[3], "--listen", secured, "--drain=0",
		"--https-cert", dir+"/rest/tls.crt", "--https-key", dir+"/rest/tls.key"))
	succeed(t, err)
	defer dev.StopProcesses([]dev.Process{gateway}, dev.StopGrace)
	direct := connect(t, "tandem://"+strings.Join(plan.Addrs, ","), client.Options{CertDir: dir + "/shop"})

	status := func() (string, error) {
		code, text := runGatewayStatus(t, secured, "--gateway", "https://"+secured, "--ca", dir+"/rest/ca.crt")
		return fmt.Sprintf("code %d, warns: %t\n%s", code, strings.Contains(text, "expire"), text), nil
	}
	awaitText(t, "the status", status, "code 0", "certificate of aggregator-0", "certificate of client/shop",
		"HTTPS certificate or chain of this gateway expires on", "node certs renew")

	for at, other := range map[string]string{plan.HTTP: "ca", aggregator: "ca", plan.Metrics[0]: "client/shop"} {
		awaitText(t, "the metrics", func() (string, error) { return fetchText(c.client, "http://"+at+"/metrics"), nil },
			"\ntandem_certificate_expires_seconds ", `tandem_other_certificate_expires_seconds{certificate="`+other)
	}

	certs("renew")
	awaitText(t, "the status", status, "code 0, warns: false")
	clientLifeOfAUser(t, direct)
}

func TestAnIgnoredTokenFileIsReported(t *testing.T) {
	t.Parallel()
	tokens, hash := filepath.Join(t.TempDir(), "tokens"), strings.Repeat("ab", 32)
	succeed(t, os.WriteFile(tokens, []byte(hash+" read shop"), 0o600))
	c := startGuarded(t, "TANDEM_TOKENS="+tokens, "TANDEM_OPEN_METRICS=true")
	metrics := func() (string, error) { return fetchText(c.client, "http://"+c.plan.HTTP+"/metrics"), nil }
	awaitText(t, "the metrics", metrics, "\ntandem_token_file_invalid 0")

	succeed(t, os.WriteFile(tokens, []byte(hash+" wrte shop"), 0o600))
	awaitText(t, "the metrics", metrics, "\ntandem_token_file_invalid 1")
}
