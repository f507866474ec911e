package host

import "net/netip"

// IsLoopback reports whether a host name or IP address always means this machine. It resolves no name, because the
// answer could change after the check.
func IsLoopback(name string) bool {
	ip, err := netip.ParseAddr(name)
	return name == "localhost" || err == nil && ip.IsLoopback()
}
