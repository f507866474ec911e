package textfile

import "os"

// Pipes holds what was read from pipes, by path, for code that reloads its files. A second read would find a pipe
// empty, or wait for ever.
type Pipes map[string]piped

type piped struct {
	text []byte
	err  error
}

// ReadPipes reads those of some files that are pipes. It leaves any error for Read to report.
func ReadPipes(paths ...string) Pipes {
	pipes := Pipes{}
	for _, path := range paths {
		if IsPipe(path) {
			text, err := Read(path, pipes) // one pipe may serve for both a certificate and its key
			pipes[path] = piped{text, err}
		}
	}

	return pipes
}

// IsPipe reports whether a file can be read only once, like the shell's <(command) or a terminal.
func IsPipe(path string) bool {
	info, err := os.Stat(path)

	return err == nil && !info.Mode().IsRegular()
}
