package tools

import (
	"bytes"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"
)

// find returns the first group of a pattern in a file of the repository.
func find(t *testing.T, file, pattern string) []byte {
	t.Helper()
	text, err := os.ReadFile("../../" + file)
	found := regexp.MustCompile("(?s)" + pattern).FindSubmatch(text)
	if found == nil {
		t.Fatalf("%s lacks %q (error: %v)", file, pattern, err)
	}
	return found[1]
}

// TestManifest decodes the manifest strictly into the Kubernetes API types. It checks that the programs accept every
// setting that the manifest passes, and that everything it refers to exists.
func TestManifest(t *testing.T) {
	text := find(t, "deploy/kubernetes/tandem.yaml", "(.+)")
	policies := map[string]networkingv1.NetworkPolicy{} // by the app that each protects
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
			var policy networkingv1.NetworkPolicy
			err = yaml.UnmarshalStrict(part, &policy)
			policies[policy.Spec.PodSelector.MatchLabels["app"]] = policy
		default:
			t.Errorf("unexpected Kubernetes kind %q", head.Kind)
		}
		if err != nil {
			t.Errorf("%s: %v", head.Kind, err)
		}
	}
	for program, pod := range map[string]corev1.PodTemplateSpec{"node": nodes.Spec.Template, "gateway": gateways.Spec.Template} {
		// TestSettingsPage keeps this page equal to the programs' help.
		known := string(find(t, "docs/reference/settings.md", "\n## `"+program+"`\n(.*?)\n## "))
		known += string(find(t, "docs/reference/settings.md", "\n## Shared flags\n(.*)"))
		image := pod.Spec.Containers[0].Image
		if !bytes.Contains(find(t, "Makefile", "-t ("+image+") "), []byte(":")) {
			t.Errorf("%s has no tag, so every start of a pod pulls it again", image)
		}
		told := []string{}
		for _, one := range pod.Spec.Containers[0].Env {
			if one.Name != "NAMESPACE" { // only for use in another variable
				told = append(told, one.Name)
			}
		}
		for name := range settings.Data {
			told = append(told, name)
		}
		if slices.Contains(told, "TANDEM_FOUND") {
			t.Error("pods that have lost their volumes would found an empty cluster")
		}
		for _, name := range told {
			if !strings.Contains(known, "| `"+name+"` |") {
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
	resolvesUnready := func(s corev1.Service) bool {
		return s.Name == nodes.Spec.ServiceName && s.Spec.PublishNotReadyAddresses
	}
	if nodes.Spec.PodManagementPolicy != appsv1.ParallelPodManagement || !slices.ContainsFunc(services, resolvesUnready) {
		t.Error("tandem init cannot reach all nodes, because none is ready before it")
	}
	find(t, "docs/kubernetes.md", `(apply -k deploy/kustomize/tls\n[^\n]*\nuntil admin init)`)
	find(t, "docs/kubernetes.md", `(delete pod -l app=`+gateways.Spec.Template.Labels["app"]+`\nuntil admin init)`)
	if nodes.Spec.VolumeClaimTemplates[0].Name != nodes.Spec.Template.Spec.Containers[0].VolumeMounts[0].Name {
		t.Error("the claimed volume is not the one that is mounted")
	}
	if url := find(t, "docs/kubernetes.md", "`tandem://(.*?)`"); string(url) != settings.Data["TANDEM_NODES"] {
		t.Errorf("the manual's direct client has the nodes %s, want those of TANDEM_NODES", url)
	}
	apart := gateways.Spec.Template.Spec.Affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution[0]
	if term := apart.PodAffinityTerm; term.TopologyKey != corev1.LabelHostname ||
		!labels.Equals(term.LabelSelector.MatchLabels, gateways.Spec.Template.Labels) {
		t.Error("nothing keeps the gateways on different machines")
	}
	isTmp := func(m corev1.VolumeMount) bool { return m.MountPath == "/tmp" }
	if !slices.ContainsFunc(gateways.Spec.Template.Spec.Containers[0].VolumeMounts, isTmp) {
		t.Error("tandem cannot create temporary files in a gateway's pod")
	}
	checkAdmission(t, policies, nodes.Spec.Template.Labels, gateways.Spec.Template.Labels)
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

	for _, probe := range []*corev1.Probe{node.Containers[0].ReadinessProbe, node.Containers[0].LivenessProbe,
		gateway.Containers[0].LivenessProbe} {
		if probe.TimeoutSeconds < 10 {
			t.Errorf("a pod that is only slow would be killed, or hold up a rollout, by the probe %v", probe)
		}
	}

	if delay := node.Containers[0].ReadinessProbe.InitialDelaySeconds; delay <= 30 {
		t.Errorf("a node is ready after %d s, while a gateway's DNS cache may still have its old address", delay)
	}
	if node.Containers[0].ReadinessProbe.SuccessThreshold < 3 {
		t.Error("a rollout would go on as soon as a node that keeps dropping out of sync passes a probe")
	}
	if slices.ContainsFunc(node.Volumes, func(v corev1.Volume) bool { return v.EmptyDir != nil }) {
		t.Error("a node has an emptyDir, which makes kubectl drain refuse")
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

// checkAdmission checks which pods can reach the ports that serve users.
func checkAdmission(t *testing.T, policies map[string]networkingv1.NetworkPolicy, node, gateway labels.Set) {
	// namespace has the labels of another namespace, and is nil for the cluster's own.
	admits := func(target labels.Set, port int, pod, namespace labels.Set) bool {
		matches := func(given *metav1.LabelSelector, set labels.Set) bool {
			selector, err := metav1.LabelSelectorAsSelector(given)
			return err == nil && selector.Matches(set)
		}
		selects := func(peer networkingv1.NetworkPolicyPeer) bool {
			inNamespace := namespace == nil && peer.NamespaceSelector == nil || matches(peer.NamespaceSelector, namespace)
			return inNamespace && (peer.PodSelector == nil || matches(peer.PodSelector, pod))
		}
		isPort := func(p networkingv1.NetworkPolicyPort) bool { return p.Port.IntValue() == port }
		policy, isProtected := policies[target["app"]]

		return !isProtected || slices.ContainsFunc(policy.Spec.Ingress, func(rule networkingv1.NetworkPolicyIngressRule) bool {
			opensPort := len(rule.Ports) == 0 || slices.ContainsFunc(rule.Ports, isPort)
			return opensPort && (len(rule.From) == 0 || slices.ContainsFunc(rule.From, selects))
		})
	}
	labelIn := func(file, pattern string) (set labels.Set) {
		if err := yaml.UnmarshalStrict(find(t, file, pattern), &set); err != nil {
			t.Fatal(err)
		}
		return set
	}

	var balancer networkingv1.NetworkPolicyPeer
	if err := yaml.UnmarshalStrict(find(t, "docs/kubernetes.md", "`- (ipBlock: .*?)`"), &balancer); err != nil {
		t.Errorf("the manual's rule for a load balancer: %v", err)
	}

	direct := labelIn("docs/kubernetes.md", `\| .(\S+ "\w+"). \| The nodes`)
	rest := labelIn("docs/kubernetes.md", `\| .(\S+ "\w+"). \| The gateways`)
	backup := labelIn("deploy/kubernetes/backup.yaml", ` labels:\s+(app: \S+)`)
	other := labels.Set{"app": "other"}

	for _, c := range []struct {
		pod, namespace    labels.Set
		toNode, toGateway bool
	}{
		{node, nil, true, false},
		{gateway, nil, true, true},
		{backup, nil, false, true},
		{direct, nil, true, false},
		{rest, nil, false, true},
		{other, nil, false, false},
		{rest, rest, false, true},
		{rest, other, false, false},
		{other, rest, false, false},
		{gateway, other, false, false},
	} {
		toNode, toGateway := admits(node, 7400, c.pod, c.namespace), admits(gateway, 8080, c.pod, c.namespace)
		if toNode != c.toNode || toGateway != c.toGateway {
			t.Errorf("%+v: reaches a node: %t, and a gateway: %t", c, toNode, toGateway)
		}
		if !admits(node, 7500, c.pod, c.namespace) {
			t.Errorf("%+v: cannot reach a node's metrics", c)
		}
	}
}
