package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// UnusableName is the file that records why a store must not be used again. The next start moves the store, including
// this file, into a subdirectory (see SetAside).
const UnusableName = "void.txt"

// unusable is the content of the file UnusableName. As an error, it wraps the one that its code stands for.
type unusable struct {
	Code   int    `json:"code"` // an index into unusableCauses
	Reason string `json:"reason"`
}

// unusableCauses may only be appended to. A cause comes after any that it wraps.
var unusableCauses = [...]error{ErrUnreadable, ErrStaleStore, ErrRemovedStore, ErrEmptiedStore}

func (u unusable) Error() string { return u.Reason }
func (u unusable) Unwrap() error { return unusableCauses[u.Code] }

// MarkUnusable durably records why the store in dir must not be used again.
func MarkUnusable(dir string, reason error) error {
	u := unusable{Reason: reason.Error()}
	for code, cause := range unusableCauses { // the last match is the most specific
		if errors.Is(reason, cause) {
			u.Code = code
		}
	}

	if err := WriteSealed(filepath.Join(dir, UnusableName), u); err != nil {
		return fmt.Errorf("marking the store as unusable: %w", err)
	}

	return nil
}

// CheckUsable returns ErrUnreadable, with the reason, if MarkUnusable was called. A file that is damaged, or in which
// an earlier release has left only a text, wraps no other error.
func CheckUsable(dir string) error {
	text, err := os.ReadFile(filepath.Join(dir, UnusableName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	var u unusable
	valid := Unseal(text, &u) == nil && u.Code >= 0 && u.Code < len(unusableCauses)
	if !valid {
		u = unusable{Reason: string(text)}
	}

	return fmt.Errorf("%w: %w", ErrUnreadable, u)
}
