// Package lint checks the source files of every package against the house rules in ARCHITECTURE.md. Test code is
// exempt. The checks are written as tests; "make lint" runs them and "make test" skips them.
//
// To list the findings under some paths only:
//
//	go test ./bench/lint -run TestHouseRules -lint.only=gateway/rest,node
//
// TestPages checks the links in the manual, and the mentions of its pages elsewhere. TestCommandsCanBePasted checks
// that its shell blocks, and the commands in help texts, work in bash and zsh.
//
// Every package needs a row in one of the imports_*_test.go files, listing what the package may import.
package lint
