package proc

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"tandem/internal/host"
)

// Reach returns the address at which a local client can reach a server that listens on the given host:port. It replaces
// a wildcard host with loopback.
func Reach(listen string) (string, error) {
	host, port, err := net.SplitHostPort(listen)
	if err != nil {
		return "", fmt.Errorf("expected host:port: %w", err)
	}

	ip, _ := netip.ParseAddr(host) // zero for a host name
	switch {
	case ip.IsUnspecified() && ip.Is4():
		host = "127.0.0.1"
	case ip.IsUnspecified(), host == "": // IPv4 or IPv6
		host = "localhost"
	}
	return net.JoinHostPort(host, port), nil
}

// CheckListen validates the form of a listen address, unless it is empty. The error wraps ErrSettings and names the
// flag.
func CheckListen(flag, address string) error {
	_, port, err := net.SplitHostPort(address)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}

	if err != nil && address != "" {
		return fmt.Errorf("%w: %s: expected host:port with a port up to 65535, found %q", ErrSettings, flag, address)
	}
	return nil
}

// Listen opens a TCP listener on host:port. Its error suggests the cause.
func Listen(address string) (net.Listener, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("cannot listen on %s (%s): %w", address, listenHint(err), err)
	}
	return listener, nil
}

func listenHint(err error) string {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return "is another process using the port?"
	case errors.Is(err, syscall.EACCES):
		return "a port below 1024 needs CAP_NET_BIND_SERVICE; under systemd, use `systemctl edit` to add it to the " +
			"unit's AmbientCapabilities and CapabilityBoundingSet"
	}
	return "is that an address of this machine?"
}

// OnLoopback reports whether a listen address is reachable only from this machine.
func OnLoopback(listen string) bool {
	name, _, _ := net.SplitHostPort(listen)
	return host.IsLoopback(name)
}

// CheckExposure rejects a --listen address at which other machines would get at the users without authentication.
// isAllowed means that the server authenticates its clients, or that the user has consented. remedy names the flags
// that turn authentication on. The error wraps ErrSettings.
func CheckExposure(listen string, isAllowed bool, remedy string) error {
	name, _, _ := net.SplitHostPort(listen)
	if isAllowed || host.IsLoopback(name) {
		return nil
	}

	return fmt.Errorf("%w: --listen %q is not a loopback address, and whoever can connect to it would have access to "+
		"all users; require authentication with %s, or pass --insecure (TANDEM_INSECURE=true) if only trusted clients "+
		"can reach it", ErrSettings, listen, remedy)
}
