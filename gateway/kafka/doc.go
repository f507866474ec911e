// Package kafka has the Kafka code that the sink and the aggregators share: connecting, creating missing topics, and
// reading a compacted topic to its end. Callers produce records with franz-go's client directly.
package kafka
