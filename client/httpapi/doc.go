// Package httpapi calls the routes of a gateway: it has the one path that every request takes, with its retries, and
// the one reader of the change feed.
//
// Applications should use package client, which builds on it. Tandem's own tools use it directly, for the admin routes
// and for users and feeds as raw JSON. Only the names that docs/client.md shows keep working in the next release.
package httpapi
