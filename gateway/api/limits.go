package api

import "github.com/google/uuid"

const (
	// MaxBodyBytes limits the body of a single write. JSON may escape each byte of a name, email or id as six bytes
	// (\u0000). Even the largest valid user, escaped that way, leaves about a quarter of the limit for field names, the
	// group and white space.
	MaxBodyBytes = 128 << 10

	// SmallBodyBytes is the size above which a body counts towards the limit on concurrent large bodies.
	SmallBodyBytes = 16 << 10

	// MaxBatchBytes limits the body of a batch.
	MaxBatchBytes = 4 << 20

	// MaxIDs limits how many users one request may select with ?id=.
	MaxIDs = 100
)

// NDJSON is the media type of batch requests and responses: one JSON value per line.
const NDJSON = "application/x-ndjson"

// IDNamespace is the UUID namespace of the user ids that are derived from idempotency keys (RFC 9562, section 5.8).
var IDNamespace = uuid.MustParse("6f1c2a57-8d9b-4d4e-9f0a-3b7e52c41d86")
