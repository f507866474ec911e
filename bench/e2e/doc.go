// Package e2e has the end-to-end tests. They build all four programs, and run them as real processes; a few run the
// load generator against a fake store. "make e2e" runs all of them. Without -run, "go test" runs a few.
package e2e
