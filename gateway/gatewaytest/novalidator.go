//go:build !openapi

package gatewaytest

// LoadJudge returns a Judge that accepts everything. The validator takes minutes to compile, so only the build tag
// openapi includes it. "make test FULL=1", "make e2e" and CI run the same tests with that tag.
func LoadJudge(string) (Judge, error) {
	return Judge{}, nil
}
