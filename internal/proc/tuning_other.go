//go:build !linux

package proc

import "errors"

func setTimerSlack(uintptr) error { return errors.ErrUnsupported }

func adviseHugePages([]byte) error { return errors.ErrUnsupported }
