// Package listing reads pages of users from a scan, and verifies them against the bucket counts.
package listing
