// Package apitest sends requests to a gateway in tests, and checks each response against the OpenAPI description.
package apitest
