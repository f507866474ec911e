// Package framing converts between the frames of package wire and the types of package shard, and estimates frame
// sizes.
package framing
