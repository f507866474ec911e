package machines

import (
	"bytes"
	_ "embed" // for the templates
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"text/template"

	"tandem/internal/textfile"
	"tandem/wire/certs"
)

// settings defines a template for each generated file, named after its path.
//
//go:embed settings.tmpl
var settings string

// File is a file of a machine: a copy of source, a link to target, or else the result of its template.
type File struct {
	path     string // relative to the machine's root directory
	source   string // in the directory of the certificates
	target   string // of a symbolic link
	owner    string // the only user who may read it, or "" for a public file
	optional bool   // it is left out if source does not exist
	initial  bool   // the operator may change it on the machine, so updates leave it out
	text     []byte
}

// Files returns what a machine needs, and no other machine's secrets. dir is the directory of the certificates.
func Files(dir, cluster string, all []Machine, m Machine) ([]File, error) {
	templates := template.New("").Funcs(template.FuncMap{"address": net.JoinHostPort})
	templates = template.Must(templates.Parse(settings))
	values := map[string]any{"Name": m.Name, "Cluster": cluster, "Joins": slices.Contains(m.Roles, Join),
		"Port": m.Port, "Nodes": nodeList(all), "URLs": GatewayURLs(all),
		"All": all, "Gateways": With(all, Gateway), "Backups": With(all, Backup)}

	var files []File
	for _, f := range layout(m) {
		var err error
		if f.source != "" {
			f.text, err = textfile.Read(filepath.Join(dir, f.source))
		} else if f.target == "" {
			var text bytes.Buffer
			err = templates.ExecuteTemplate(&text, f.path, values)
			f.text = text.Bytes()
		}

		if f.optional && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s needs a file for its roles %v: %w", m.Name, m.Roles, err)
		}
		files = append(files, f)
	}
	return files, nil
}

// layout lists a machine's files, without their text.
func layout(m Machine) []File {
	files := append(certificate(m.Name), initial("etc/tandem/node.yaml"), enabled("multi-user", "tandem-node.service"))

	if slices.Contains(m.Roles, Gateway) {
		files = slices.Concat(files, certificate("gateway"), certificate("rest"))
		files = append(files, secret("tokens", "tandem"), initial("etc/tandem/gateway.yaml"),
			enabled("multi-user", "tandem-gateway.service"))
	}
	if slices.Contains(m.Roles, Backup) {
		files = append(files, secret("backup.token", "tandem"), secret("offsite.env", "root"),
			File{path: "etc/tandem/ssh/key", source: "ssh/key", owner: "tandem", optional: true},
			File{path: "etc/tandem/ssh/known_hosts", source: "ssh/known_hosts", optional: true},
			initial("etc/ssh/ssh_config.d/tandem.conf"), initial("etc/tandem/backup.env"),
			enabled("multi-user", "tandem-backup.service"), enabled("timers", "tandem-offsite.timer"))
	}
	if slices.Contains(m.Roles, Alerts) {
		files = append(files, secret("monitor.token", "prometheus"), secret("alertmanager.yml", "prometheus"),
			File{path: "etc/tandem/prometheus.yml"},
			initial("etc/default/prometheus"), initial("etc/default/prometheus-alertmanager"))
	}
	return files
}

// certificate returns the files of a certificate's directory.
func certificate(name string) (files []File) {
	for _, base := range []string{certs.CAName, certs.KeyName, certs.CertName, certs.RevokedName} {
		source := name + "/" + base
		f := File{path: "etc/tandem/certs/" + source, source: source, optional: base == certs.RevokedName}
		if base == certs.KeyName {
			f.owner = "tandem"
		}
		files = append(files, f)
	}
	return files
}

// secret returns a copy of a file that only owner may read.
func secret(name, owner string) File {
	return File{path: "etc/tandem/" + name, source: name, owner: owner}
}

// initial returns a generated file that only a new machine gets.
func initial(path string) File { return File{path: path, initial: true} }

// enabled returns the link that "systemctl enable" would create.
func enabled(wantedBy, unit string) File {
	return File{path: "etc/systemd/system/" + wantedBy + ".target.wants/" + unit,
		target: "/usr/lib/systemd/system/" + unit, initial: true}
}
