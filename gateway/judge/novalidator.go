//go:build race || unjudged

package judge

// Load returns a Judge that accepts everything, because compiling the validator for the race detector or for fuzzing
// takes minutes. Ordinary builds run the same tests with the validator.
func Load(string) (Judge, error) {
	return Judge{}, nil
}
