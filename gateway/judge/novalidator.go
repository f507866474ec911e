//go:build race || unjudged

package judge

// By returns a judge that says nothing: to build the validator for the race detector, or for fuzzing, takes minutes.
// The same tests run with it otherwise.
func By(string) (Judge, error) {
	return Judge{}, nil
}
