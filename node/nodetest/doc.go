// Package nodetest provides stores, entries and wirings for the tests of the node's packages.
package nodetest
