// Package certtool implements "node certs", which creates, renews and lists the certificates of a cluster.
package certtool
