package api

import "net/http"

// The codes of problems, which docs/rest.md explains. Clients rely on them, so a code never changes its meaning or its
// status.
const (
	CodeMalformed            = "malformed"
	CodeInvalidParameter     = "invalid_parameter"
	CodeNoIndex              = "no_index"
	CodeScanRefused          = "scan_refused"
	CodeUnauthenticated      = "unauthenticated"
	CodeForbidden            = "forbidden"
	CodeForeignHost          = "foreign_host"
	CodeUserNotFound         = "user_not_found"
	CodePathNotFound         = "path_not_found"
	CodeMethodNotAllowed     = "method_not_allowed"
	CodeBodyTimeout          = "body_timeout"
	CodeExists               = "exists"
	CodeNotUnique            = "not_unique"
	CodeChangeRefused        = "change_refused"
	CodeNeedsForce           = "needs_force"
	CodeFeedGap              = "feed_gap"
	CodePreconditionFailed   = "precondition_failed"
	CodeBodyTooLarge         = "body_too_large"
	CodeRequestTooLarge      = "request_too_large"
	CodeUnsupportedMediaType = "unsupported_media_type"
	CodeUnsupportedExpect    = "unsupported_expect"
	CodeWrongPartition       = "wrong_partition"
	CodeInvalidField         = "invalid_field"
	CodeKeyReused            = "key_reused"
	CodeTooManyMatches       = "too_many_matches"
	CodeNeedsUpgrade         = "needs_upgrade"
	CodeStaleStamp           = "stale_stamp"
	CodeClientLimit          = "client_limit"
	CodeHeadersTooLarge      = "headers_too_large"
	CodeInternal             = "internal"
	CodeUnsupportedTransfer  = "unsupported_transfer"
	CodeUnavailable          = "unavailable"
	CodeOverloaded           = "overloaded"
	CodeUncertain            = "uncertain"
	CodeIndexBuilding        = "index_building"
	CodeNotVerified          = "not_verified"
	CodeUnsupportedVersion   = "unsupported_version"
)

// CodeStatuses has the HTTP status of each code. A problem gets its status only from here, so it cannot lack a code.
var CodeStatuses = map[string]int{
	CodeMalformed:            http.StatusBadRequest,
	CodeInvalidParameter:     http.StatusBadRequest,
	CodeNoIndex:              http.StatusBadRequest,
	CodeScanRefused:          http.StatusBadRequest,
	CodeUnauthenticated:      http.StatusUnauthorized,
	CodeForbidden:            http.StatusForbidden,
	CodeForeignHost:          http.StatusForbidden,
	CodeUserNotFound:         http.StatusNotFound,
	CodePathNotFound:         http.StatusNotFound,
	CodeMethodNotAllowed:     http.StatusMethodNotAllowed,
	CodeBodyTimeout:          http.StatusRequestTimeout,
	CodeExists:               http.StatusConflict,
	CodeNotUnique:            http.StatusConflict,
	CodeChangeRefused:        http.StatusConflict,
	CodeNeedsForce:           http.StatusConflict,
	CodeFeedGap:              http.StatusGone,
	CodePreconditionFailed:   http.StatusPreconditionFailed,
	CodeBodyTooLarge:         http.StatusRequestEntityTooLarge,
	CodeRequestTooLarge:      http.StatusRequestEntityTooLarge,
	CodeUnsupportedMediaType: http.StatusUnsupportedMediaType,
	CodeUnsupportedExpect:    http.StatusExpectationFailed,
	CodeWrongPartition:       http.StatusMisdirectedRequest,
	CodeInvalidField:         http.StatusUnprocessableEntity,
	CodeKeyReused:            http.StatusUnprocessableEntity,
	CodeTooManyMatches:       http.StatusUnprocessableEntity,
	CodeNeedsUpgrade:         http.StatusUnprocessableEntity,
	CodeStaleStamp:           http.StatusPreconditionRequired,
	CodeClientLimit:          http.StatusTooManyRequests,
	CodeHeadersTooLarge:      http.StatusRequestHeaderFieldsTooLarge,
	CodeInternal:             http.StatusInternalServerError,
	CodeUnsupportedTransfer:  http.StatusNotImplemented,
	CodeUnavailable:          http.StatusServiceUnavailable,
	CodeOverloaded:           http.StatusServiceUnavailable,
	CodeUncertain:            http.StatusServiceUnavailable,
	CodeIndexBuilding:        http.StatusServiceUnavailable,
	CodeNotVerified:          http.StatusServiceUnavailable,
	CodeUnsupportedVersion:   http.StatusHTTPVersionNotSupported,
}
