// Package certs loads, reloads, verifies and issues TLS certificates. It covers mutual TLS 1.3 between nodes and
// gateways, whose certificates name a process (shard.Identity), and the gateway's HTTPS certificate, which names hosts.
//
// Between processes, the TLS handshake accepts any certificate. Each side verifies the other's afterwards, in Meet,
// before it reads or sends any data. A rejected peer can thus be sent the reason as text, which a TLS alert cannot
// carry.
package certs
