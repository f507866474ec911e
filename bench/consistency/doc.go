// Package consistency checks the samples of a run: each user's history must be linearizable, and each count must lie
// between what was acknowledged and what may have happened.
package consistency
