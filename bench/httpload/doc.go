// Package httpload sends HTTP/1.1 requests as fast as it can on thousands of connections, from a single thread.
//
// It exists for measurements of throughput, where the generator shares its CPUs with the cluster. A request costs one
// write and one read on a socket that epoll has reported ready, and allocates nothing. It does not support TLS and
// does not look at response bodies.
package httpload
