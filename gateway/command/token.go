package command

import (
	"reflect"

	"github.com/alecthomas/kong"

	"tandem/client/httpapi"
)

// PreferTokenFile drops the token of TANDEM_TOKEN if the command line names a token file, because flags take precedence
// over variables.
func PreferTokenFile(parsed *kong.Context) {
	typed := map[string]bool{}
	for _, step := range parsed.Path {
		if step.Flag != nil {
			typed[step.Flag.Name] = parsed.FlagValue(step.Flag) != ""
		}
	}

	for _, flag := range parsed.Flags() {
		if flag.Name == "token" && typed["token-file"] && !typed["token"] {
			flag.Target.SetZero()
		}
	}
}

// ReadPipes lets the selected command make any number of clients, even if its token or its CAs come from a pipe.
func ReadPipes(parsed *kong.Context) {
	for node := parsed.Selected(); node != nil; node = node.Parent {
		for _, field := range reflect.VisibleFields(node.Target.Type()) {
			if field.Type == reflect.TypeFor[httpapi.Flags]() {
				flags := node.Target.FieldByIndex(field.Index).Addr().Interface().(*httpapi.Flags)
				*flags = httpapi.ReadPipes(*flags)
			}
		}
	}
}
