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
		find(t, "docs/reference/cli.md", "`("+flag+`)\b`)
	}

	claim := backup.Spec.VolumeClaimTemplates[0].Name + "-" + backup.Name + "-0"
	if got := job.Volumes[0].PersistentVolumeClaim.ClaimName; got != claim {
		t.Errorf("the job mounts %s, want %s", got, claim)
	}

	unit := find(t, "deploy/systemd/tandem-offsite.service", "ExecStart=/usr/local/bin/(.*?)\n")
	want := strings.ReplaceAll(string(unit), "/var/lib/tandem-backup", follower.Command[2])
	if got := strings.Join(job.Containers[0].Command, " "); got != want {
		t.Errorf("the job runs %q, want %q", got, want)
	}

	if backup.Spec.PodManagementPolicy != appsv1.ParallelPodManagement {
		t.Error("a backup pod that has never become ready would ignore its correction")
	}

	expectWritable := func(c corev1.Container, paths ...string) {
		for _, path := range paths {
			fits := func(m corev1.VolumeMount) bool { return m.MountPath == path && !m.ReadOnly }
			if !slices.ContainsFunc(c.VolumeMounts, fits) {
				t.Errorf("the container %s cannot write to %s", c.Name, path)
			}
		}
	}
	expectWritable(job.Containers[0], "/backups", "/var/tmp")
	for _, c := range backup.Spec.Template.Spec.Containers {
		expectWritable(c, "/backups", "/tmp")
		find(t, "docs/kubernetes.md", "(backup-0 -c "+c.Name+" --)")
	}
}
