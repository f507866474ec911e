// Package search decides which users a query selects, and in which order. Nodes apply it to the users that they scan,
// and the router to those that a reservation or an index has found.
package search
