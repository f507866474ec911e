package api

import "github.com/google/uuid"

// MaxIDs is how many users a list may name.
const MaxIDs = 100

// NDJSON is the media type of a batch and of its answer: a JSON value a line.
const NDJSON = "application/x-ndjson"

// IDNamespace is where the ids are from that are made of keys (RFC 9562, section 5.8).
var IDNamespace = uuid.MustParse("6f1c2a57-8d9b-4d4e-9f0a-3b7e52c41d86")

// MaxBatchBytes is the greatest size of a batch's body in bytes.
const MaxBatchBytes = 4 << 20
