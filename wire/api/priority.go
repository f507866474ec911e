package api

// BulkPriority is the Priority header (RFC 9218) of a batch or a list that yields to other requests.
const BulkPriority = "u=7"
