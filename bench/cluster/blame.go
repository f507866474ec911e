package cluster

import (
	"errors"
	"net"
	"slices"
	"syscall"
)

// ErrOwn marks errors caused by a lack of resources on this machine. Such errors say nothing about the system under
// test.
var ErrOwn = errors.New("local resources exhausted")

// Party identifies what caused a request to get no response.
type Party int

// The possible causes of a failed request.
const (
	OfTarget    Party = iota // the system under test, including an unreachable host or a closed port
	OfGenerator              // this process or its machine
	OfNetwork                // name resolution or routing
)

// localErrors are the errors with which a request fails before it leaves this machine: the machine is out of file
// descriptors, ports or socket memory, or a local policy forbids the connection. See connect(2) and socket(2).
var localErrors = []syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.EADDRNOTAVAIL, syscall.EADDRINUSE,
	syscall.ENOBUFS, syscall.ENOMEM, syscall.EAGAIN, syscall.EACCES, syscall.EPERM, syscall.EAFNOSUPPORT,
	syscall.EPROTONOSUPPORT}

// routingErrors mean that this machine has no route to the target. EHOSTUNREACH is left out, because it also occurs
// when the target's host or container is down.
var routingErrors = []syscall.Errno{syscall.ENETUNREACH, syscall.ENETDOWN}

// Blame returns the party that caused a request's error. Timeouts, resets, refused connections and malformed responses
// count against the target.
func Blame(err error) Party {
	is := func(code syscall.Errno) bool { return errors.Is(err, code) }
	var dnsErr *net.DNSError

	switch {
	case slices.ContainsFunc(localErrors, is):
		return OfGenerator
	case slices.ContainsFunc(routingErrors, is), errors.As(err, &dnsErr):
		return OfNetwork
	}
	return OfTarget
}
