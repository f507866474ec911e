// Package report runs all checks on a run's outcome and renders the result as text, JSON, HTML and JUnit XML.
package report
