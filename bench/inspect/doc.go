// Package inspect implements "bench wire", the tools for debugging the wire protocol: a converter between frames and
// JSON, an interactive client, a proxy, a packet tap, a Wireshark dissector and a replayer. docs/wire.md shows how to
// use them.
//
// The tools take the names and types of fields from wire.Codec.Layouts, so they all support a new frame kind or field
// without changes.
package inspect
