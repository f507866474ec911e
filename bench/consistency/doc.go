// Package consistency checks the recorded requests and responses of a run: each user's history must be linearizable,
// and each count must lie within the bounds that the creates and deletes allow.
package consistency
