package proc

import (
	"os"
	"strings"

	"github.com/alecthomas/kong"
)

// Envars returns the kong option that reads each flag from an environment variable, such as PREFIX_PEER_TIMEOUT for
// --peer-timeout.
//
// A renamed flag lists its former name in kong's aliases tag. That name then still works on the command line, in the
// environment and in a configuration file, but --help does not show it. If environment variables are set for both
// names, the variable for the new name wins.
func Envars(prefix string) kong.Option {
	return kong.OptionFunc(func(k *kong.Kong) error {
		if err := kong.DefaultEnvars(prefix).Apply(k); err != nil {
			return err
		}

		return kong.PostBuild(func(k *kong.Kong) error {
			return kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
				if flag, ok := node.(*kong.Flag); ok {
					addAliasEnvars(flag, prefix)
				}
				return next(nil)
			})
		}).Apply(k)
	})
}

// addAliasEnvars makes a flag also read the environment variables of its former names. It adds only variables that are
// set, because --help would otherwise list the former names.
func addAliasEnvars(flag *kong.Flag, prefix string) {
	if len(flag.Envs) == 0 {
		return
	}

	for _, alias := range flag.Aliases {
		name := prefix + "_" + strings.ToUpper(strings.ReplaceAll(alias, "-", "_"))
		if _, ok := os.LookupEnv(name); ok {
			flag.Tag.Envs = append(flag.Tag.Envs, name)
			flag.Envs = flag.Tag.Envs
		}
	}
}
