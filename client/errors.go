package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"tandem/client/httpapi"
	"tandem/wire/api"
)

// The classes of error, for errors.Is. A call whose context has ended returns that context's error as its class.
var (
	// ErrNotFound means that there is no such user.
	ErrNotFound = errors.New("not found")

	// ErrExists means that a user with that id exists already.
	ErrExists = errors.New("id is taken")

	// ErrNotUnique means that another user has the same value in a unique field, or that a lookup found several users.
	ErrNotUnique = errors.New("value is not unique")

	// ErrPreconditionFailed means that the user has changed or does not exist, or does not match the filter of [If].
	ErrPreconditionFailed = errors.New("precondition failed")

	// ErrInvalid means that a user, a query or a setting is invalid, that a request is too large, or that a query needs
	// an index that is missing.
	ErrInvalid = errors.New("invalid request")

	// ErrScanRefused means that a query with NoScan lacks an index. The error's detail says why.
	ErrScanRefused = errors.New("scan refused")

	// ErrDenied means that a gateway rejected the token, or that it lacks a role or a permission.
	ErrDenied = errors.New("access denied")

	// ErrUnavailable means that the cluster could not serve the request, in spite of retries.
	ErrUnavailable = errors.New("cluster unavailable")

	// ErrNeedsGateway means that the direct transport cannot do this.
	ErrNeedsGateway = errors.New("only a gateway can do this")

	// ErrGap means that a feed cannot resume, because its next writes are no longer kept or it is another cluster's.
	ErrGap = errors.New("gap in the feed")

	// ErrClosed means that the client has been closed.
	ErrClosed = errors.New("client closed")
)

// ErrUncertain matches a failed write that may have been applied, or may still be, in addition to its class.
var ErrUncertain = errors.New("the write may have been applied")

// Error is the type of all errors of this package.
type Error struct {
	Class     error  // such as ErrNotFound
	Code      string // the stable code of a gateway's problem, such as "no_index"; "" if no gateway sent one
	Field     string // for ErrNotUnique and ErrInvalid, the field at fault if there is one: "email", "attributes.nick"
	Detail    string // for people; its wording may change
	Uncertain bool   // see ErrUncertain
	Position  int    // the character, from 1, at which Query.Filter is invalid once its arguments are bound; or 0
}

// Error implements error.
func (e Error) Error() string {
	text := fmt.Sprint("tandem: ", e.Class)
	if e.Detail != "" && !strings.HasSuffix(text, e.Detail) {
		text += ": " + e.Detail
	}
	if e.Uncertain && !strings.Contains(text, ErrUncertain.Error()) {
		text += "; " + ErrUncertain.Error()
	}

	return text
}

// Unwrap returns the error's class, and ErrUncertain if that applies.
func (e Error) Unwrap() []error {
	if e.Uncertain {
		return []error{e.Class, ErrUncertain}
	}

	return []error{e.Class}
}

// invalidFields returns the error for some invalid fields, or nil if there are none.
func invalidFields(bad ...api.FieldError) error {
	if len(bad) == 0 {
		return nil
	}

	var details []string
	for _, f := range bad {
		details = append(details, strings.TrimPrefix(f.Field+": "+f.Detail, ": "))
	}

	return Error{Class: ErrInvalid, Field: bad[0].Field, Detail: strings.Join(details, "; ")}
}

// invalid returns an ErrInvalid that is not about a field.
func invalid(format string, args ...any) error {
	return Error{Class: ErrInvalid, Detail: fmt.Sprintf(format, args...)}
}

// failureClass returns the class of a call that got no result: why it was interrupted, or else ErrUnavailable.
func failureClass(ctx, life context.Context) error {
	if life.Err() != nil {
		return ErrClosed
	}

	return cmp.Or(ctx.Err(), ErrUnavailable)
}

// statusClasses has the classes that a gateway's status implies.
var statusClasses = map[int]error{
	http.StatusUnauthorized:       ErrDenied,
	http.StatusForbidden:          ErrDenied,
	http.StatusNotFound:           ErrNotFound,
	http.StatusConflict:           ErrExists,
	http.StatusPreconditionFailed: ErrPreconditionFailed,
}

const failsPrecondition = "has changed, does not exist, or does not match the condition"

// publicError converts an error of package httpapi to an Error. It leaves an Error or nil as it is.
func publicError(ctx, life context.Context, err error) error {
	if _, isPublic := err.(Error); isPublic || err == nil {
		return err
	}

	problem := httpapi.ProblemOf(err)
	e := Error{Class: statusClasses[httpapi.StatusOf(err)], Field: problem.Field, Code: problem.Code,
		Detail: inOwnTerms(err.Error(), err), Uncertain: errors.Is(err, httpapi.ErrUncertain)}
	if len(problem.Errors) > 0 {
		e.Field = problem.Errors[0].Field
		e.Position = problem.Position
	}

	// A code comes first, because it is more specific than its status: a 409, for example, has several causes.
	switch {
	case problem.Code == api.CodeNotUnique:
		e.Class = ErrNotUnique
	case problem.Code == api.CodeScanRefused:
		e.Class = ErrScanRefused
	case problem.Code == api.CodeChangeRefused: // an erasure before its protocol is active
		e.Class = ErrInvalid
	case e.Class == ErrPreconditionFailed && strings.HasPrefix(problem.Detail, api.ConditionParameter+":"):
		e.Detail = problem.Detail
	case e.Class == ErrPreconditionFailed:
		e.Detail = "the user " + failsPrecondition // the gateway explains it in terms of HTTP headers
	case e.Class != nil: // the status has decided
	case errors.Is(err, httpapi.ErrGap):
		e.Class = ErrGap
	case errors.Is(err, httpapi.ErrPermanent):
		e.Class = ErrInvalid
	default:
		e.Class = failureClass(ctx, life)
	}

	return e
}

// optionNames translates the flags that the errors of package httpapi name.
var optionNames = strings.NewReplacer(
	" (--gateway)", "", " (or TANDEM_GATEWAY)", "", " (or TANDEM_TOKEN)", "", "--gateway", "the URL",
	"--token-file", "Options.TokenFile", "--token", "Options.Token", "TANDEM_TOKEN", "Options.Token",
	"--ca", "Options.CAFile", "--since", "Feed.Since")

// inOwnTerms returns a text that quotes err, with this package's options in place of flags, headers and parameters.
func inOwnTerms(text string, err error) string {
	text = httpapi.RenameFlags(text, err, optionNames)
	switch {
	case errors.Is(err, httpapi.ErrGap):
		return strings.ReplaceAll(text, "on_gap=copy", "Feed.CopyOnGap")
	case httpapi.IsDenied(err):
		return strings.ReplaceAll(text, "; expected the header Authorization: Bearer TOKEN", "")
	}

	return text
}
