// Package indexbench is "bench index", which measures the secondary indexes: their backfill, their queries, and how
// much they slow down writes.
package indexbench
