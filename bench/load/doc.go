// Package load runs a job against a target: it creates the users, sends the mix on an open-loop schedule, and reads
// everything back. Meanwhile it records latencies, stalls of this process and of the disk, and the time spent on one
// replica. It measures; the packages consistency and verdict check the Outcome.
package load
