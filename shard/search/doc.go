// Package search decides which users a query selects, and in which order. Nodes apply it to the users that they scan,
// and the router to those that a reservation or an index has found.
//
// A [Query] is a list of terms that jump forward, which [Program] makes and [Matches] follows for each user.
// [IndexValues] says under which values an index lists a user, and [PlansFor] which ranges of those values have the
// users of a term. [Cheapest] chooses the terms whose ranges a replica reads, and the budgets of a [Task] say when it
// gives a plan up.
package search
