package setup

import "testing"

func TestSourceIPSkipsInvalidAddresses(t *testing.T) {
	if ip := SourceIP(t.Context(), []string{"a b", "https://127.0.0.1"}); !ip.IsLoopback() || SourceIP(t.Context(), nil) != nil {
		t.Errorf("got %v", ip)
	}
}
