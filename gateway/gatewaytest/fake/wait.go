package fake

import "time"

// MaxWait is how long a test waits for something that must happen, before it fails.
const MaxWait = 30 * time.Second

// Eventually polls a condition, and reports whether it came to hold within MaxWait.
func Eventually(holds func() bool) bool {
	for deadline := time.Now().Add(MaxWait); !holds(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}
