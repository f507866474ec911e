package proc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/alecthomas/kong"
	"sigs.k8s.io/yaml"
)

// FileSettings are the flags for settings that are in a file. A program that has them needs ReadFile among its options.
type FileSettings struct {
	Config      kong.ConfigFlag `help:"File of settings in YAML: what follows the dashes of a flag, a colon and the value. Flags and the environment go before it. SIGHUP has it read anew." placeholder:"FILE"`
	PrintConfig printFlag       `name:"print-config" help:"Print the settings as such a file, and exit." env:"-"`
}

// ReadFile is how --config is read. What it names that is no setting is refused by name.
func ReadFile() kong.Option { return kong.Configuration(readFile) }

// isSetting tells whether a flag is one that a file may have: not an order, nor the file itself.
func isSetting(flag *kong.Flag) bool { return len(flag.Envs) > 0 && flag.Name != "config" }

// fileValues are the settings that a file has, by their flags.
type fileValues struct {
	name   string
	values map[string]any
}

// laterDocument matches YAML in which a document begins behind another one, which would be passed over.
var laterDocument = regexp.MustCompile(`(?m)^[^#%\s].*\n(.*\n)*---(\s|$)`)

// readFile reads a file of settings.
func readFile(r io.Reader) (kong.Resolver, error) {
	f := fileValues{name: "the file of --config"}
	if named, ok := r.(*os.File); ok {
		f.name = named.Name()
		if info, err := named.Stat(); err != nil || !info.Mode().IsRegular() {
			return nil, fmt.Errorf("--config: expected a file, as it is read again and again; %s is none", f.name)
		}
	}
	text, err := io.ReadAll(r)
	if err == nil && laterDocument.Match(text) {
		err = errors.New("a line with --- begins another document")
	}
	if err == nil {
		text, err = yaml.YAMLToJSONStrict(text)
	}
	if err == nil {
		dec := json.NewDecoder(bytes.NewReader(text))
		dec.UseNumber() // a number is read as a flag has it, or refused
		err = dec.Decode(&f.values)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: expected settings, as in \"listen: 127.0.0.1:7400\", one a line: %w", f.name, err)
	}
	return f, nil
}

// Validate refuses what is no setting, one without a value, and a number where text is expected: of 1.10 YAML leaves
// 1.1, and of 010 it makes 8.
func (f fileValues) Validate(app *kong.Application) error {
	for name, value := range f.values {
		at := slices.IndexFunc(app.Flags, func(flag *kong.Flag) bool { return flag.Name == name && isSetting(flag) })
		if at < 0 {
			return fmt.Errorf("%s: %q is no setting that a file may have; --print-config names them", f.name, name)
		}
		_, isNumber := value.(json.Number)
		switch {
		case value == nil:
			return fmt.Errorf("%s: %q has no value", f.name, name)
		case isNumber && app.Flags[at].Target.Kind() == reflect.String:
			return fmt.Errorf("%s: %q: expected text, which has quotes if it looks like a number", f.name, name)
		}
	}
	return nil
}

// Resolve returns the value that the file has for a flag, nil if it has none or the environment goes before it.
func (f fileValues) Resolve(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	for _, name := range flag.Envs {
		if _, set := os.LookupEnv(name); set {
			return nil, nil
		}
	}
	switch value := f.values[flag.Name].(type) {
	case json.Number:
		return value.String(), nil
	case []any:
		if len(value) == 0 { // as without it
			return nil, nil
		}
	}
	return f.values[flag.Name], nil
}

// printFlag is a flag that prints the settings and ends the program.
type printFlag bool

// AfterApply does it, when all settings are read.
func (p printFlag) AfterApply(k *kong.Kong) error {
	if !p {
		return nil
	}
	for _, flag := range k.Model.Flags {
		if !isSetting(flag) || flag.Hidden {
			continue
		}
		value := flag.Target.Interface()
		if span, ok := value.(time.Duration); ok {
			value = span.String()
		}
		text := strings.Builder{}
		enc := json.NewEncoder(&text) // JSON is YAML, too
		enc.SetEscapeHTML(false)
		if err := enc.Encode(value); err != nil {
			return err
		}
		fmt.Fprintf(k.Stdout, "%s: %s", flag.Name, strings.Replace(text.String(), "null\n", "[]\n", 1))
	}
	k.Exit(0)
	return nil
}

// Reloads returns where it is heard that the settings are to be read anew. Before it is called SIGHUP ends the process.
func Reloads() <-chan os.Signal {
	asked := make(chan os.Signal, 1)
	signal.Notify(asked, syscall.SIGHUP)
	return asked
}

// Renew tells which settings differ between those that a program runs with and those that it has read anew, by their
// flags: those that it can take while it runs, which live names, and those that it cannot. The latter it puts back in
// next to what they are, so that next is what the program runs with from then on.
func Renew(now, next *kong.Application, live []string) (taken, waiting []string) {
	for i, flag := range next.Flags {
		was := now.Flags[i]
		switch {
		case reflect.DeepEqual(was.Target.Interface(), flag.Target.Interface()):
		case slices.Contains(live, flag.Name):
			taken = append(taken, flag.Name)
		default:
			waiting = append(waiting, flag.Name)
			flag.Target.Set(was.Target)
		}
	}
	return taken, waiting
}
