// Package target is the REST client of the service under test, which is a Tandem gateway or another service with the
// same routes. It sends an operation and turns the response into a Sample.
package target
