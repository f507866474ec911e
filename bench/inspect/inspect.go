// Package inspect implements "bench wire", the tools for debugging the wire protocol: a converter between frames and
// JSON, an interactive client, a proxy, a packet tap, a Wireshark dissector and a replayer. docs/internals/wire.md
// shows how to use them.
//
// The tools take the names and types of fields from wire.Codec.Layouts, so they all support a new frame kind or field
// without changes.
package inspect

import "errors"

// ErrSettings is wrapped by every error for an invalid flag or argument.
var ErrSettings = errors.New("invalid settings")

// Early is closed when a command is interrupted.
type Early <-chan struct{}

// Commands are the subcommands of "bench wire".
type Commands struct {
	Enc    encCommand    `cmd:"" help:"Encode JSON lines as frames."`
	Dec    decCommand    `cmd:"" help:"Decode frames, binary or hexadecimal, to JSON lines."`
	Nc     ncCommand     `cmd:"" help:"Send frames to a node interactively, such as \"get 13AE742\". Type help for the syntax."`
	Proxy  proxyCommand  `cmd:"" help:"Forward connections to nodes and print their frames, with the latency of each hop."`
	Tap    tapCommand    `cmd:"" help:"Print the frames on a network interface or in a capture file, without affecting the nodes."`
	Lua    luaCommand    `cmd:"" help:"Print a dissector for Wireshark and tshark."`
	Replay replayCommand `cmd:"" help:"Resend the requests in a capture and compare the responses."`
}
