package dev

import (
	"os/exec"
	"strings"
	"testing"
)

func TestTheStopHintCanBePasted(t *testing.T) {
	for _, dir := range []string{"/data", "/my data", `/Ada's "$data" (1)`} {
		words, err := exec.Command("sh", "-c", "printf '<%s>' "+StopHint(dir)).Output()
		if err != nil || !strings.HasSuffix(string(words), "<--dir><"+dir+">") {
			t.Errorf("%s: the shell read %s: %v", dir, words, err)
		}
	}
}
