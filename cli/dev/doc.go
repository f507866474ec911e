// Package dev runs a Tandem cluster as processes on this machine, for "tandem dev" and for bench.
//
// Run is the whole command. It consists of steps that bench also uses: Settle completes a Plan, Start launches its
// processes, and StopProcesses stops them. A guard process cleans up if their parent dies. Stop finds and stops a
// cluster that another process started.
//
// It is part of the command line, but bench could not import it from cli/internal.
package dev
