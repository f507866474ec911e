//go:build !linux

package proc

import "errors"

func setTimerSlack(uintptr) error { return errors.ErrUnsupported }

func adviseHugePages(_, _ uintptr, _ bool) error { return errors.ErrUnsupported }
