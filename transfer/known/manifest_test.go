package known

import (
	"errors"
	"strings"
	"testing"
)

func TestWrongMagic(t *testing.T) {
	if _, err := parse(strings.NewReader("other"), 5); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "manifest file header") {
		t.Errorf("got %v", err)
	}
}
