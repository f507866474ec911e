// Package frametext converts frames to and from text: JSON objects, and a shorthand for typing requests. It takes the
// names and types of fields from wire.Codec.Layouts, so it supports new kinds and fields without changes. It does no
// I/O.
package frametext
