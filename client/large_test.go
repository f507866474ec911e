package client

import (
	"errors"
	"strings"
	"testing"
)

func TestADirectWriteThatIsTooLargeIsInvalid(t *testing.T) {
	c, _ := connectUnready(t, false)

	err := c.Delete(t.Context(), "a", If("attributes."+strings.Repeat("k", 800)+"=("+strings.Repeat("1 OR ", 99)+"1)"))
	if !errors.Is(err, ErrInvalid) || errors.Is(err, ErrUncertain) || !strings.Contains(err.Error(), "65536 bytes") {
		t.Errorf("got %v, want a certain ErrInvalid that names the limit", err)
	}
}
