package client

import (
	"errors"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"

	"tandem/internal/host"
)

func TestInvalidSettings(t *testing.T) {
	for _, c := range []struct {
		url     string
		options Options
		want    string
	}{
		{"", Options{}, "begins with http://"},
		{"127.0.0.1:1", Options{}, "begins with http://"},
		{"http://127.0.0.1:1,", Options{}, "expected http://host:port"},
		{"http://127.0.0.1:1,tandem://127.0.0.1:2", Options{}, "begins with http://"},
		{"http://127.0.0.1:1", Options{TokenFile: "/nonexistent"}, "Options.TokenFile"},
		{"http://127.0.0.1:1", Options{CertDir: "certs"}, "apply only to"},
		{"tandem://", Options{}, "expected tandem://host:port"},
		{"tandem://127.0.0.1:0", Options{}, "expected tandem://host:port"},
		{"tandem://127.0.0.1:1/users", Options{}, "expected tandem://host:port"},
		{"tandem://127.0.0.1:1?shard=3", Options{}, `found "shard"`},
		{"tandem://127.0.0.1:1?shards=x", Options{}, "number of shards"},
		{"tandem://127.0.0.1:1", Options{MaxInFlight: -1}, "MaxInFlight"},
		{"tandem://127.0.0.1:1", Options{CertDir: "certs"}, "must list all nodes"},
		{"tandem://127.0.0.1:1,127.0.0.1:2,127.0.0.1:3", Options{CertDir: "/nonexistent"}, "ca.crt"},
		{"tandem://a=127.0.0.1:1,a=127.0.0.1:2,b=127.0.0.1:3", Options{CertDir: "certs"}, `two nodes the name "a"`},
	} {
		_, err := Connect(t.Context(), c.url, c.options)
		if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "--") {
			t.Errorf("%q: got %v, want %q", c.url, err, c.want)
		}
	}

	if _, err := Connect(t.Context(), "tandem://127.0.0.1:1", Options{Token: "t"}); !errors.Is(err, ErrNeedsGateway) {
		t.Errorf("with a token: got %v", err)
	}
}

func TestDirectURL(t *testing.T) {
	got, err := parseCluster("a.example.org, 127.0.0.1:1,x=[::1]:2,localhost:3/?cluster=c&shards=48")
	want := cluster{name: "c", shards: 48, members: []host.Member{{Name: "a", Address: "a.example.org:7400"},
		{Name: "db-1", Address: "127.0.0.1:1"}, {Name: "x", Address: "[::1]:2"}, {Name: "db-3", Address: "localhost:3"}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// Applications link whatever the package imports, on any system.
func TestDependencies(t *testing.T) {
	t.Parallel()
	allowed := []string{"tandem", "github.com/cespare/xxhash/v2",
		"github.com/google/uuid", "github.com/vmihailenco/msgpack/v5", "github.com/vmihailenco/tagparser/v2",
		"golang.org/x/sys", "golang.org/x/text", "golang.org/x/time", "github.com/alecthomas/participle/v2",
		"github.com/cockroachdb/apd/v3"}

	for _, system := range []string{"linux", "darwin", "windows"} {
		list := exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", ".")
		list.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+system)
		out, err := list.Output()
		if err != nil || len(out) == 0 {
			t.Fatalf("go list for %s: %v", system, err)
		}

		for module := range strings.FieldsSeq(string(out)) {
			if !slices.Contains(allowed, module) {
				t.Errorf("on %s, the client depends on %s", system, module)
			}
		}
	}
}
