// Package config declares and validates a node's settings, and derives values from them. Only [Check] reports an
// invalid setting; the functions that derive values assume that it has passed.
package config
