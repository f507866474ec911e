// Package config declares and validates a node's settings.
package config
