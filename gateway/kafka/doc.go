// Package kafka has what the sink and the aggregators need of Kafka: the connection settings, topics that are created
// if they are missing, and reading a compacted topic to its end. Records are produced with franz-go's client directly.
package kafka
