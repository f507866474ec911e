package tools

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// render applies an overlay's patches with the library that kustomize uses, and decodes the results strictly.
func render(t *testing.T, name string) (nodes appsv1.StatefulSet, gateways appsv1.Deployment, settings corev1.ConfigMap) {
	var overlay struct {
		Resources []string
		Patches   []struct {
			Target struct{ Kind, Name string }
			Patch  string
		}
	}
	dir := "deploy/kustomize/" + name
	if err := yaml.UnmarshalStrict(find(t, dir+"/kustomization.yaml", "(.+)"), &overlay); err != nil {
		t.Fatal(err)
	}
	base := path.Join(dir, overlay.Resources[0])
	manifest := path.Join(base, string(find(t, base+"/Kustomization", `resources: \[(.*?)]`)))

	objects := map[string]any{"StatefulSet": &nodes, "Deployment": &gateways, "ConfigMap": &settings}
	for _, p := range overlay.Patches {
		pattern := fmt.Sprintf("(kind: %s\nmetadata:\n  name: %s\n.*?)\n---", p.Target.Kind, p.Target.Name)
		object, objectErr := yaml.YAMLToJSON(find(t, manifest, pattern))
		text, textErr := yaml.YAMLToJSON([]byte(p.Patch))
		patch, patchErr := jsonpatch.DecodePatch(text)
		object, err := patch.Apply(object)
		err = errors.Join(objectErr, textErr, patchErr, err, yaml.UnmarshalStrict(object, objects[p.Target.Kind]))
		if err != nil {
			t.Fatal(err)
		}
	}
	return nodes, gateways, settings
}

func TestTrialFitsOneMachine(t *testing.T) {
	nodes, gateways, _ := render(t, "trial")
	cpu := func(replicas *int32, pod corev1.PodTemplateSpec) int64 {
		return int64(*replicas) * pod.Spec.Containers[0].Resources.Requests.Cpu().MilliValue()
	}

	total := cpu(nodes.Spec.Replicas, nodes.Spec.Template) + cpu(gateways.Spec.Replicas, gateways.Spec.Template)
	if affinity := nodes.Spec.Template.Spec.Affinity; total > 1000 || affinity != nil {
		t.Errorf("got %dm of CPU and the affinity %v, want at most one core and none", total, affinity)
	}
}

func TestEachProcessFindsItsSecrets(t *testing.T) {
	nodes, gateways, settings := render(t, "tls")
	if len(settings.Data) == 0 || settings.Data["TANDEM_INSECURE_LISTEN"] != "" {
		t.Error("a process that has lost its secrets would start without them")
	}

	expect := func(pod corev1.PodSpec, name, variable, file, want string) {
		if got := secretAt(pod, valueOf(pod, name, variable)+file); got != want {
			t.Errorf("%s: $%s%s comes from %q, want %s", name, variable, file, got, want)
		}
		if pod.SecurityContext.FSGroup == nil {
			t.Errorf("%s cannot read %s without fsGroup", name, want)
		}
	}
	for _, file := range []string{"/ca.crt", "/tls.crt", "/tls.key", "/revoked"} {
		for i := range *nodes.Spec.Replicas {
			name := fmt.Sprint("db-", i)
			expect(nodes.Spec.Template.Spec, name, "TANDEM_CERTS", file, "tandem-"+name+file)
		}
		expect(gateways.Spec.Template.Spec, "gateway", "TANDEM_CERTS", file, "tandem-gateway"+file)
	}
	expect(gateways.Spec.Template.Spec, "gateway", "TANDEM_TOKENS", "", "tandem-tokens/tokens")
}

// valueOf returns a variable's value in the pod of the given name. Kubernetes expands only earlier variables.
func valueOf(pod corev1.PodSpec, name, variable string) string {
	expansion := "$(TANDEM_NAME)"
	for _, v := range pod.Containers[0].Env {
		switch v.Name {
		case "TANDEM_NAME":
			expansion = name
		case variable:
			return strings.ReplaceAll(v.Value, "$(TANDEM_NAME)", expansion)
		}
	}
	return ""
}

// secretAt returns the SECRET/KEY whose renewals reach a file in a pod, or "".
func secretAt(pod corev1.PodSpec, file string) string {
	for _, mount := range pod.Containers[0].VolumeMounts {
		rest, inside := strings.CutPrefix(file, mount.MountPath+"/")
		i := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })
		if !inside || i < 0 || mount.SubPath+mount.SubPathExpr != "" {
			continue
		}

		if secret := pod.Volumes[i].Secret; secret != nil {
			return secret.SecretName + "/" + rest
		}
		for _, source := range pod.Volumes[i].Projected.Sources {
			for _, item := range source.Secret.Items {
				if item.Path == rest {
					return source.Secret.Name + "/" + item.Key
				}
			}
		}
	}
	return ""
}
