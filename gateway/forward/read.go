package forward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/google/uuid"

	"tandem/wire/api"
)

// MetaQuery is the only query that an aggregator accepts. It adds the meta to a user.
const MetaQuery = "include=meta"

// errStarting means that the gateway or the aggregator does not know its cluster yet.
var errStarting = errors.New("the gateway or the aggregator has not connected to the cluster yet")

// errReadOnly means that an aggregator takes nothing but reads.
var errReadOnly = errors.New("its release cannot purge; upgrade it")

// mismatchError means that a server responds, but is not the aggregator that belongs at its place in --aggregators.
type mismatchError struct{ error }

// Reply is an aggregator's response.
type Reply struct {
	Status int    // 0 if the request failed
	ETag   string // of the user
	Body   []byte // the user or a problem; for a probe, an api.AggregatorReadiness

	// Disconnected is set if the aggregator has no news of the user's shard, or is far behind it. For a probe, any shard
	// counts.
	Disconnected bool

	private string // the value of api.PrivateHeader
}

// Usable reports whether the reply has the user, or says that there is none.
func (r Reply) Usable() bool { return r.Status == http.StatusOK || r.Status == http.StatusNotFound }

// Read starts to read a user, whose id must be valid. The channel receives one reply, within timeout. Read returns nil
// if the aggregator is down or busy.
func Read(a *Aggregator, id string, withMeta bool, timeout time.Duration) <-chan Reply {
	if a.problem.Load() != nil {
		return nil
	}

	// Take a slot, but do not wait for one.
	select {
	case a.slots <- struct{}{}:
	default:
		return nil
	}

	path := "/api/user/" + id
	if withMeta {
		path += "?" + MetaQuery
	}

	replies := make(chan Reply, 1)
	go func() {
		reply, err := send(a, http.MethodGet, path, timeout)
		<-a.slots
		replies <- reply

		if err != nil {
			select {
			case a.failures <- err:
			default: // another failure is already waiting for watch
			}
		}
	}()

	return replies
}

// send sends a request to an aggregator. It accepts only a response from the expected partition of this cluster,
// because a 404 from any other server would wrongly report the user as missing.
func send(a *Aggregator, method, path string, timeout time.Duration) (Reply, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	request, err := http.NewRequestWithContext(ctx, method, "http://"+a.address+path, nil)
	if err != nil {
		return Reply{}, err
	}
	request.Host = "aggregator" // a name with dots would need the aggregator's --allowed-hosts

	response, err := a.transport.RoundTrip(request)
	if errors.Is(err, context.DeadlineExceeded) {
		return Reply{}, fmt.Errorf("no response within %v", timeout)
	}
	if errors.Is(err, io.EOF) {
		return Reply{}, fmt.Errorf("%w; if the aggregator is running, check that it and this gateway both use "+
			"--certs, or that neither does", err)
	}
	if err != nil {
		return Reply{}, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(io.LimitReader(response.Body, api.MaxBodyBytes))
	if err != nil {
		return Reply{}, err
	}

	if response.StatusCode == http.StatusMethodNotAllowed && method != http.MethodGet {
		return Reply{}, errReadOnly
	}
	if err := checkResponder(a, response, a.cluster()); err != nil {
		return Reply{}, err
	}

	return Reply{
		Status:       response.StatusCode,
		ETag:         response.Header.Get("Etag"),
		Body:         body,
		Disconnected: response.Header.Get(api.DisconnectedHeader) != "",
		private:      response.Header.Get(api.PrivateHeader),
	}, nil
}

// checkResponder returns a mismatchError unless a response is from the expected aggregator of the cluster ours, or
// errStarting if it is too early to tell.
func checkResponder(a *Aggregator, response *http.Response, ours uuid.UUID) error {
	partition := response.Header.Get(api.PartitionHeader)
	theirs := response.Header.Get(api.IncarnationHeader)

	switch {
	case partition == "":
		return mismatchError{fmt.Errorf("the server is not an aggregator: it returned %s without the header %s",
			response.Status, api.PartitionHeader)}
	case partition != a.partition:
		return mismatchError{fmt.Errorf("the aggregator has --partition %s, but its position in --aggregators requires %s",
			partition, a.partition)}
	case theirs == "" || ours == uuid.Nil:
		return errStarting
	case theirs != ours.String():
		return mismatchError{fmt.Errorf("the aggregator follows the cluster %s, but this gateway serves %s", theirs, ours)}
	}

	return nil
}
