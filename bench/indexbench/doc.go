// Package indexbench is "bench index", which measures the secondary indexes: their backfill, their queries, and what
// they cost a write.
package indexbench
