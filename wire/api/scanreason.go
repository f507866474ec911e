package api

import (
	"net/url"
	"strings"
	"unicode"
)

// ScanHeader says why a list or a count needs a scan.
const ScanHeader = "Tandem-Scan"

// ScanReason says why a query needs a scan. It is zero for any other query.
type ScanReason struct {
	Code   string // one of ScanCodes
	Detail string // a sentence, which may name fields of the query, but has none of its values
}

// The codes of reasons, which docs/queries.md lists. Clients rely on them, so a code never changes its meaning.
const (
	ScanMissingIndex  = "missing_index"
	ScanIndexLimit    = "index_limit"
	ScanIndexNotReady = "index_not_ready"
	ScanTooBroad      = "too_broad"
	ScanMissingValues = "missing_values"
	ScanNotIndexable  = "not_indexable"
)

// ScanCodes lists those codes.
var ScanCodes = []string{ScanMissingIndex, ScanIndexLimit, ScanIndexNotReady, ScanTooBroad, ScanMissingValues,
	ScanNotIndexable}

// maxScanHeaderBytes leaves room for the links in a proxy's buffer; see maxAllLinksBytes.
const maxScanHeaderBytes = 320

// FormatScanReason returns the value of ScanHeader. A key may have any character, so the sentence is percent-encoded
// where it is not printable ASCII.
func FormatScanReason(reason ScanReason) string {
	if reason.Code == "" {
		return ""
	}

	header := append(make([]byte, 0, maxScanHeaderBytes), reason.Code+"; "...)
	for _, r := range reason.Detail {
		switch {
		case len(header) >= maxScanHeaderBytes:
			return string(header) + "..."
		case r < ' ', r >= unicode.MaxASCII, r == '%':
			header = append(header, url.PathEscape(string(r))...)
		default:
			header = append(header, byte(r))
		}
	}

	return string(header)
}

// ParseScanReason is the inverse of FormatScanReason.
func ParseScanReason(header string) ScanReason {
	code, encoded, _ := strings.Cut(header, "; ")
	detail, _ := url.PathUnescape(encoded) // the code is useful without it

	return ScanReason{Code: code, Detail: detail}
}

// RefusedScan returns the detail of the error for a query that forbids the scan which it needs.
func RefusedScan(reason ScanReason) string {
	return "the query forbids a scan, but needs one (" + reason.Code + "): " + reason.Detail
}
