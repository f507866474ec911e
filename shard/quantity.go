package shard

import "fmt"

// Quantity returns a number and a regular noun that agrees with it: "1 user", "2 users".
func Quantity[N int | int64 | uint64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}

	return fmt.Sprintf("%d %s", n, noun)
}
