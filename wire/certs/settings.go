package certs

// Settings are the flags for TLS between nodes and gateways. TLS is off unless a directory or file is given.
type Settings struct {
	Certs      string `help:"Directory with ca.crt, tls.crt, tls.key and an optional revocation list named revoked. Enables TLS between nodes and gateways. The files are reloaded when they change." placeholder:"DIR"`
	TLSCA      string `name:"tls-ca" help:"Trusted CA certificates. Overrides ca.crt in --certs." placeholder:"FILE"`
	TLSCert    string `name:"tls-cert" help:"This process's certificate. Overrides tls.crt in --certs." placeholder:"FILE"`
	TLSKey     string `name:"tls-key" help:"This process's private key. Overrides tls.key in --certs." placeholder:"FILE"`
	TLSRevoked string `name:"tls-revoked" help:"Revoked certificates, as a CRL or a list of serial numbers. Overrides the file named revoked in --certs." placeholder:"FILE"`
	Insecure   bool   `help:"Suppress the warnings about running without TLS or tokens."`
}
