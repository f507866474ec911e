package api

// ScanReason says why a query scans. It is zero for any other source.
type ScanReason struct {
	Code   string
	Detail string // a sentence, which never has a value of the query
}
