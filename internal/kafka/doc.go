// Package kafka has the Kafka code that the sink and the aggregators share: connecting, creating a topic with safe
// settings, writing records in order, and reading a partition to its end.
package kafka
