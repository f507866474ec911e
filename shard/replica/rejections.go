package replica

import (
	"encoding/json/jsontext"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"tandem/shard"
)

// Rejections has the writes that a leader has rejected within shard.RememberFor, so that a delayed attempt gets the
// same response even if it could succeed by then (rule R128). They are not in the log, so a new leader has none.
type Rejections struct {
	byRequest map[shard.RequestID]*Rejection // the newest of each
	all       []*Rejection                   // by their expiry
	bytes     int
}

// Rejection is the response to a rejected write.
type Rejection struct {
	request shard.RequestID
	digest  uint64 // of the write, because a client may correct it and keep its key
	reply   shard.Reply
	until   int64
}

// rejectionBytes is the memory that a Rejection takes without its texts.
const rejectionBytes = 320

// noteRejection remembers the rejection of a write. It reports false if there is no room.
func noteRejection(r *Rejections, e *Event, reply *shard.Reply) bool {
	// A version never returns, so a write that names one is rejected for good. That is the busiest kind of rejection.
	if e.Change.Match.Kind == shard.OneOf && reply.Result == shard.Mismatch {
		return true
	}
	if r.bytes >= MaxWindow {
		return false
	}

	noted := &Rejection{request: e.Change.Request, digest: digestOf(&e.Change), reply: *reply}
	noted.until = e.Now + shard.RememberFor
	if user := &noted.reply.Record; len(e.Change.If) == 0 { // only a filter's failure is explained from the user's values
		*user = shard.Record{ID: user.ID, Epoch: user.Epoch, LSN: user.LSN}
	}

	if r.byRequest == nil {
		r.byRequest = map[shard.RequestID]*Rejection{}
	}
	r.byRequest[noted.request] = noted
	r.all = append(r.all, noted)
	r.bytes += rejectionBytes + shard.RecordText(&noted.reply.Record)

	return true
}

// earlierRejection returns the response to another attempt of a write, or nil if none was rejected.
func earlierRejection(r *Rejections, e *Event) *shard.Reply {
	if noted := r.byRequest[e.Change.Request]; noted != nil && noted.digest == digestOf(&e.Change) {
		return &noted.reply
	}

	return nil
}

// forgetRejections drops the rejections that have expired.
func forgetRejections(r *Rejections, now int64) {
	for len(r.all) > 0 && r.all[0].until < now {
		noted := r.all[0]
		if r.byRequest[noted.request] == noted {
			delete(r.byRequest, noted.request)
		}
		r.bytes -= rejectionBytes + shard.RecordText(&noted.reply.Record)
		r.all[0], r.all = nil, r.all[1:]
		if len(r.all) == 0 {
			*r = Rejections{} // a map does not shrink
		}
	}
}

// digestOf is the same for all attempts of a write, which differ in their tokens. As in edit.Digest, the order of its
// edits and keys plays no part: a client may encode a map again for each attempt.
func digestOf(c *shard.Change) uint64 {
	patch, _ := jsontext.AppendFormat(nil, c.Attributes, jsontext.ReorderRawObjects(true)) // fails only if there is none
	digest := xxhash.Sum64(fmt.Appendf(patch, "%d%q%q%d", c.Op, c.Name, c.Email, c.Group))
	if c.Match.Kind != 0 || c.Unless.Kind != 0 || len(c.If) > 0 {
		digest += xxhash.Sum64(fmt.Append(nil, c.Match, c.Unless, c.If))
	}
	for _, e := range c.Edits {
		digest += xxhash.Sum64String(shard.EditNames[e.Op] + e.Path + e.Value)
	}

	return digest
}
