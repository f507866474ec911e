package tools

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// TestBackupManifest also compares the job with the systemd unit, whose commands an end-to-end test runs.
func TestBackupManifest(t *testing.T) {
	var backup appsv1.StatefulSet
	var offsite batchv1.CronJob
	parts := bytes.Split(find(t, "deploy/kubernetes/backup.yaml", "(.+)"), []byte("\n---\n"))
	for i, object := range []any{&backup, &corev1.Service{}, &offsite} {
		if err := yaml.UnmarshalStrict(parts[i], object); err != nil {
			t.Fatal(err)
		}
	}

	follower, job := backup.Spec.Template.Spec.Containers[0], offsite.Spec.JobTemplate.Spec.Template.Spec
	for _, arg := range slices.Concat(follower.Command[3:], follower.Args) {
		flag, _, _ := strings.Cut(arg, "=")
		find(t, "docs/cli.md", "`("+flag+`)\b`)
	}

	claim := backup.Spec.VolumeClaimTemplates[0].Name + "-" + backup.Name + "-0"
	if got := job.Volumes[0].PersistentVolumeClaim.ClaimName; got != claim {
		t.Errorf("the job mounts %s, want %s", got, claim)
	}

	want := ""
	for line := range strings.Lines(string(find(t, "deploy/systemd/tandem-offsite.service", "(.+)"))) {
		if command, found := strings.CutPrefix(line, "ExecStart="); found {
			want += strings.NewReplacer("/usr/local/bin/", "", "/var/lib/tandem-backup", follower.Command[2]).Replace(command)
		}
	}
	if got := strings.Join(job.InitContainers[0].Command, " ") + "\n" + job.Containers[0].Args[0]; got != want {
		t.Errorf("the job runs\n%swant\n%s", got, want)
	}
}
