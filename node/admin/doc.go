// Package admin serves the text commands on a node's port, such as STATUS, GET and WATCH. A command is one line, and
// its response is one line of JSON. RunHealing uses them like an operator, to rebuild a dead node's replicas.
package admin
