package proc

import (
	"os"

	"github.com/alecthomas/kong"
)

// Parse reads the settings of a server from its arguments. If that fails, it prints the error and exits.
func Parse(settings any, args []string, options ...kong.Option) *kong.Kong {
	parser := kong.Must(settings, options...)
	_, err := parser.Parse(args)

	if failed, ok := err.(*kong.ParseError); ok && servesFromFile(failed.Context) {
		parser.Errorf("%s", err)
		parser.Exit(ExitUsage) // kong would exit with 1 if the --config file is missing or has an invalid value
	} else {
		parser.FatalIfErrorf(err)
	}

	return parser
}

// servesFromFile reports whether a process was started as a server with a --config file. It is false with --health or
// --caught-up, because those checks must exit with 0 or 1.
func servesFromFile(ctx *kong.Context) bool {
	given := map[string]bool{}
	for _, element := range ctx.Path {
		if element.Flag != nil {
			given[element.Flag.Name] = true
		}
	}

	for _, flag := range ctx.Model.Flags {
		for _, name := range flag.Envs {
			given[flag.Name] = given[flag.Name] || os.Getenv(name) != ""
		}
	}

	return given["config"] && !given["health"] && !given["caught-up"]
}
