// Package auth verifies bearer tokens and JWTs, reloads their sources, and slows down repeated failures.
package auth
