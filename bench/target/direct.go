package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/bench/rig"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/client"
	"tandem/wire/api"
)

// DirectScheme starts the URL of a cluster's nodes, for the direct transport of package client.
const DirectScheme = "tandem://"

// DirectSkipped describes, for a report, what the direct transport leaves unchecked.
const DirectSkipped = "offsets and totals of lists, which only a gateway has: lists used cursors"

// DirectURL returns the URL of a local cluster's nodes. It has the addresses that the gateway dials, so that a fault
// that cuts off the gateway cuts off the client too.
func DirectURL(p dev.Plan) string {
	return fmt.Sprintf("%s%s?shards=%d", DirectScheme, dev.NodeLists(p)[p.Nodes], p.Shards)
}

// CertDir returns the directory of the direct transport's certificate, or "" without TLS.
func CertDir() string {
	if dir := os.Getenv(dev.CertsVariable); dir != "" {
		return filepath.Join(dir, "client")
	}
	return ""
}

// ConnectDirect returns a client that sends its operations straight to the nodes at a URL. While the cluster is
// unavailable, it retries until the deadline. Fetch still uses c.URL.
func ConnectDirect(ctx context.Context, c Client, url string, deadline time.Time) (Client, error) {
	var err error
	for range rig.Attempts(ctx, deadline, lookupRetryDelay) {
		c.Direct, err = client.Connect(ctx, url, client.Options{CertDir: CertDir()})
		if !errors.Is(err, client.ErrUnavailable) {
			break
		}
	}

	if c.Direct == nil {
		return c, cmp.Or(rig.Interrupted(ctx), fmt.Errorf("%w: %s: %w", ErrUnreachable, url, err))
	}
	return c, nil
}

// sendDirect performs the operation of a sample, and records the result with the status that a gateway would return, so
// that the same checks apply.
func sendDirect(ctx context.Context, c *client.Client, s Sample) Sample {
	var user client.User
	var err error
	switch u := s.Op.User; s.Op.Kind {
	case workload.OpCreate:
		user, err = c.Create(ctx, client.User{ID: u.ID, Name: u.Name, Email: u.Email, Group: u.Group,
			Attributes: ToJSON(u).Attributes})
	case workload.OpUpdate:
		body := updateOf(s.Op)
		patch := client.Patch{Name: unlessZero(u.Name), Email: unlessZero(u.Email), Group: unlessZero(u.Group),
			Attributes: body.Attributes, Increment: body.Increment, Add: body.Add, Remove: body.Remove}
		user, err = c.Update(ctx, u.ID, patch, conditions(s)...)
	case workload.OpDelete:
		err = c.Delete(ctx, u.ID, conditions(s)...)
	case workload.OpCount:
		var count int
		count, err = c.Count(ctx, client.Query{})
		s.Count = uint64(count)
	case workload.OpList:
		// Any id is a valid cursor, and its hash decides where the page starts.
		var page []workload.User
		page, err = ListDirect(ctx, c, strconv.FormatUint(s.Op.Offset, 10), int(s.Op.Limit))
		s.Uncounted = true
		s = withPage(s, page)
	case workload.OpLookup:
		s.Items, err = lookUpDirect(ctx, c, s.Op)
	default:
		user, err = c.Get(ctx, u.ID)
	}
	if err != nil {
		return withDirectError(s, err)
	}

	s.Status = expectedStatuses[s.Op.Kind][0]
	s.Read, s.Tag = fromClient(user), user.ETag
	return s
}

// lookUpDirect returns the user with a unique value, or none.
func lookUpDirect(ctx context.Context, c *client.Client, op workload.Operation) ([]workload.User, error) {
	var user client.User
	var err error
	field, value := workload.Sought(op)
	if key, isAttribute := strings.CutPrefix(field, api.AttributePrefix); isAttribute {
		user, err = c.GetByAttribute(ctx, key, value)
	} else if op.User.Group != 0 {
		user, err = c.GetInGroup(ctx, op.User.Group, field, op.User.Email)
	} else {
		user, err = c.GetByEmail(ctx, value)
	}

	switch {
	case errors.Is(err, client.ErrNotFound):
		return nil, nil
	case err != nil:
		return nil, err
	case !workload.HasValue(fromClient(user), field, value):
		return nil, client.Error{Class: client.ErrInvalid, Detail: fmt.Sprintf("a lookup of %q found %+v", value, user)}
	}
	return []workload.User{fromClient(user)}, nil
}

// ListDirect returns up to limit users that follow an id. If there are fewer, the list has ended.
func ListDirect(ctx context.Context, c *client.Client, after string, limit int) ([]workload.User, error) {
	var page []workload.User
	for user, err := range c.List(ctx, client.Query{After: after, PageSize: limit}) {
		if err != nil {
			return nil, err
		}
		page = append(page, fromClient(user))
		if len(page) == limit {
			break
		}
	}
	return page, nil
}

// refusalStatuses has the statuses of the errors that are definite responses.
var refusalStatuses = map[error]int{
	client.ErrNotFound:           http.StatusNotFound,
	client.ErrExists:             http.StatusConflict,
	client.ErrNotUnique:          http.StatusConflict,
	client.ErrPreconditionFailed: http.StatusPreconditionFailed,
	client.ErrInvalid:            http.StatusUnprocessableEntity,
}

// withDirectError records an error of package client in a sample.
func withDirectError(s Sample, err error) Sample {
	e, _ := errors.AsType[client.Error](err)

	if !e.Uncertain {
		s.Status = refusalStatuses[e.Class]
	}
	s.Failed = s.Status == 0
	s.NoEffect = s.Failed && !e.Uncertain

	switch {
	case errors.Is(err, context.DeadlineExceeded):
		s.Timeout, s.Err = true, "timeout"
	case s.Failed:
		s.Err, s.Detail = fmt.Sprint(cmp.Or(e.Class, err)), ": "+e.Detail
	case errors.Is(err, client.ErrNotUnique) && s.Op.Kind != workload.OpLookup:
		s.Taken = e.Field
	case !slices.Contains(expectedStatuses[s.Op.Kind], s.Status):
		s.Wrong = "unexpected error: " + strings.TrimPrefix(err.Error(), "tandem: ")
	}
	return s
}

func conditions(s Sample) (all []client.Precondition) {
	if s.Match != "" {
		all = append(all, client.IfMatch(s.Match))
	}
	if filter := workload.Filter(s.Op.Change); filter != "" {
		all = append(all, client.If(filter))
	}
	return all
}

// unlessZero returns nil for the zero value, which marks a field that an update leaves unchanged.
func unlessZero[T comparable](value T) *T {
	if value == *new(T) {
		return nil
	}
	return &value
}

func fromClient(u client.User) workload.User {
	return workload.User{ID: u.ID, Name: u.Name, Email: u.Email, Group: u.Group, Attributes: string(u.Attributes)}
}
