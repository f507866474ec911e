// Package sink publishes the change feed to a Kafka topic, at least once.
//
// Lines are sent to Kafka only when the checkpoint after them arrives, so a broken connection to the gateway causes no
// duplicates. About once a second the sink waits until Kafka has acknowledged everything, and only then saves its
// position, the last checkpoint's token, in a compacted topic. After a crash it resumes from that token.
package sink
