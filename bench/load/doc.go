// Package load runs a Job against a target: it creates the users, sends the mix on an open-loop schedule, and reads
// everything back. Meanwhile it records latencies, stalls of this process and of the disk, and the time spent on one
// replica. It only measures; the consistency and verdict packages check the Outcome.
package load
