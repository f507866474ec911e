//go:build !nokubernetes

package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"
)

// TestUnits runs systemd-analyze on the units, with their program paths replaced by those of the test binaries.
func TestUnits(t *testing.T) {
	verify, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("systemd-analyze is not installed")
	}
	if err := buildAll(); err != nil {
		t.Fatal(err)
	}
	units, err := filepath.Glob(filepath.Join(deployDir, "systemd", "*.service"))
	if err != nil || len(units) != 2 {
		t.Fatalf("got units %v, error %v; want 2 units", units, err)
	}
	for _, unit := range units {
		text, err := os.ReadFile(unit)
		if err != nil {
			t.Fatal(err)
		}
		at := filepath.Join(t.TempDir(), filepath.Base(unit))
		if err = os.WriteFile(at, bytes.ReplaceAll(text, []byte("/usr/local/bin/tandem-"), []byte(binaries+"/")), 0o644); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command(verify, "verify", "--man=no", at).CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("%s: %v\n%s", unit, err, out)
		}
	}
}

// unitSetting returns the value of a key in a program's systemd unit.
func unitSetting(t *testing.T, program, key string) string {
	t.Helper()
	unit := readManual(t, "deploy/systemd/tandem-"+program+".service")
	found := regexp.MustCompile(`(?m)^` + key + `=(.*)`).FindStringSubmatch(unit)
	if found == nil {
		t.Fatalf("the %s's unit has no %s", program, key)
	}
	return found[1]
}

func TestUnitsGiveUpRestarting(t *testing.T) {
	for _, program := range []string{"node", "gateway"} {
		number := func(key string) int {
			n, err := strconv.Atoi(unitSetting(t, program, key))
			if err != nil {
				t.Fatal(err)
			}
			return n
		}

		// Half of the interval is left for the failed starts themselves.
		retries, interval := number("StartLimitBurst")*number("RestartSec"), number("StartLimitIntervalSec")
		if retries < 60 || retries > interval/2 {
			t.Errorf("the %s is retried for %d s, want 60 to %d s", program, retries, interval/2)
		}
	}
}

func TestUnitsAllowTheExampleAuditLog(t *testing.T) {
	want := "audit-log: /var/log/" + unitSetting(t, "gateway", "LogsDirectory") + "/"
	if !strings.Contains(readManual(t, "deploy/examples/gateway.yaml"), want) {
		t.Errorf("the example configuration lacks %q", want)
	}
}

// TestManifest decodes the manifest strictly into the Kubernetes API types. It checks that the programs accept every
// setting that the manifest passes, and that everything it refers to exists.
func TestManifest(t *testing.T) {
	if err := buildAll(); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(deployDir, "kubernetes", "tandem.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var nodes appsv1.StatefulSet
	var gateways appsv1.Deployment
	var settings corev1.ConfigMap
	var budgets []policyv1.PodDisruptionBudget
	var services []corev1.Service
	for _, part := range bytes.Split(text, []byte("\n---\n")) {
		var head struct{ Kind string }
		if err := yaml.Unmarshal(part, &head); err != nil {
			t.Fatal(err)
		}
		var err error
		switch head.Kind {
		case "StatefulSet":
			err = yaml.UnmarshalStrict(part, &nodes)
		case "Deployment":
			err = yaml.UnmarshalStrict(part, &gateways)
		case "ConfigMap":
			err = yaml.UnmarshalStrict(part, &settings)
		case "Service":
			services = append(services, corev1.Service{})
			err = yaml.UnmarshalStrict(part, &services[len(services)-1])
		case "PodDisruptionBudget":
			budgets = append(budgets, policyv1.PodDisruptionBudget{})
			err = yaml.UnmarshalStrict(part, &budgets[len(budgets)-1])
		case "NetworkPolicy":
			err = yaml.UnmarshalStrict(part, &networkingv1.NetworkPolicy{})
		default:
			t.Errorf("unexpected Kubernetes kind %q", head.Kind)
		}
		if err != nil {
			t.Errorf("%s: %v", head.Kind, err)
		}
	}
	for program, pod := range map[string]corev1.PodTemplateSpec{"node": nodes.Spec.Template, "gateway": gateways.Spec.Template} {
		known := []string{}
		for _, row := range helpSettings(helpOf(t, program)) {
			known = append(known, row.env)
		}
		told := []string{}
		for _, one := range pod.Spec.Containers[0].Env {
			told = append(told, one.Name)
		}
		for name := range settings.Data {
			told = append(told, name)
		}
		for _, name := range told {
			if !slices.Contains(known, name) {
				t.Errorf("%s has no setting %s", program, name)
			}
		}
		fits := func(b policyv1.PodDisruptionBudget) bool {
			return b.Spec.Selector.MatchLabels["app"] == pod.Labels["app"] && b.Spec.MaxUnavailable.IntValue() == 1
		}
		serves := func(s corev1.Service) bool { return s.Spec.Selector["app"] == pod.Labels["app"] }
		if !slices.ContainsFunc(budgets, fits) || !slices.ContainsFunc(services, serves) {
			t.Errorf("%s has no Service, or no PodDisruptionBudget with maxUnavailable 1", program)
		}
	}
	for i := range int(*nodes.Spec.Replicas) { // a pod's name is its StatefulSet's name plus its ordinal
		name := nodes.Name + "-" + string(rune('0'+i))
		if !strings.Contains(settings.Data["TANDEM_NODES"], name+"="+name+"."+nodes.Spec.ServiceName+":7400") {
			t.Errorf("%s is missing from TANDEM_NODES: %s", name, settings.Data["TANDEM_NODES"])
		}
	}
	joins := func(v corev1.EnvVar) bool {
		return v.Name == "TANDEM_JOIN" && v.ValueFrom.ConfigMapKeyRef.Key == "TANDEM_NODES"
	}
	if !slices.ContainsFunc(nodes.Spec.Template.Spec.Containers[0].Env, joins) {
		t.Error("a further pod cannot join: TANDEM_JOIN is not set to TANDEM_NODES")
	}
	if nodes.Spec.VolumeClaimTemplates[0].Name != nodes.Spec.Template.Spec.Containers[0].VolumeMounts[0].Name {
		t.Error("the claimed volume is not the one that is mounted")
	}
	checkPlannedStops(t, nodes.Spec.Template.Spec, gateways.Spec.Template.Spec)
}

// checkPlannedStops checks that Kubernetes waits for repairs, and kills no process that is still stopping.
func checkPlannedStops(t *testing.T, node, gateway corev1.PodSpec) {
	t.Helper()

	grace := func(pod corev1.PodSpec) time.Duration {
		return time.Duration(*pod.TerminationGracePeriodSeconds) * time.Second
	}

	if probe := node.Containers[0].ReadinessProbe.Exec.Command; !slices.Equal(probe, []string{"node", "--caught-up"}) {
		t.Errorf("the readiness probe %v does not wait for repairs", probe)
	}

	leaveFor := time.Duration(0)
	for _, variable := range node.Containers[0].Env {
		if variable.Name == "TANDEM_HANDOVER_TIMEOUT" {
			leaveFor, _ = time.ParseDuration(variable.Value)
		}
	}
	if leaveFor == 0 || leaveFor >= grace(node) {
		t.Errorf("got a handover timeout of %v, want more than 0 and less than the node's termination grace period of %v",
			leaveFor, grace(node))
	}

	// how long a stopping gateway drains, then finishes requests; see docs/deploy.md
	const drain, finish = 5 * time.Second, 16 * time.Second
	preStop := time.Duration(gateway.Containers[0].Lifecycle.PreStop.Sleep.Seconds) * time.Second
	if preStop == 0 || preStop+drain+finish >= grace(gateway) {
		t.Errorf("got a preStop sleep of %v, want more than 0, with time left to drain within the gateway's termination grace period of %v",
			preStop, grace(gateway))
	}
}
