package failure

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"strings"
	"syscall"
	"testing"
)

type explained struct {
	message string
	err     error
}

func (e explained) Error() string  { return e.message + ": " + e.err.Error() }
func (e explained) Unwrap() error  { return e.err }
func (e explained) Explains() bool { return true }

func TestTheTwoForms(t *testing.T) {
	down := errors.New("store is unavailable")
	file := &fs.PathError{Op: "open", Path: "/secret/pack", Err: syscall.EIO}
	dial := &net.OpError{Op: "dial", Net: "tcp", Addr: &net.UnixAddr{Name: "secret"}, Err: syscall.ECONNREFUSED}
	lookup := &net.OpError{Op: "dial", Net: "tcp", Err: &net.DNSError{Name: "secret", IsNotFound: true}}
	proxy := &url.Error{Op: "Get", URL: "https://vendor", Err: &net.OpError{Op: "proxyconnect", Net: "tcp", Err: dial}}
	broken, refused := syscall.EIO.Error(), syscall.ECONNREFUSED.Error()
	steps := fmt.Errorf("write pack: put 0123: %w", Wrap(down, file))

	for want, err := range map[string]error{
		"store is unavailable: " + broken:                            steps,
		"store is unavailable; try later":                            fmt.Errorf("%w; try later", New(down, "[::1]:9 ] secret")),
		"flattened: store is unavailable":                            fmt.Errorf("flattened: %v", New(down, "secret")),
		"no replica: store is unavailable: " + broken:                fmt.Errorf("step: %w", explained{"no replica", Brief(steps)}),
		"stage the file: " + broken:                                  fmt.Errorf("stage the file: %w", file),
		refused + "\nno such host":                                   errors.Join(dial, lookup),
		`Get "https://vendor": the proxy is unreachable: ` + refused: proxy,
	} {
		if got := Cause(err); got != want {
			t.Errorf("%v: the cause is %q, want %q", err, got, want)
		}
		if got := Detailed(err); !strings.Contains(got, "secret") || !HasDetails(err) {
			t.Errorf("%v: the form for operators is %q", err, got)
		}
	}
	if !errors.Is(steps, down) || !errors.Is(steps, syscall.EIO) {
		t.Error("Wrap has lost an error")
	}
	if plain := fmt.Errorf("read /subscriptions/s: %w", down); Cause(plain) != plain.Error() || HasDetails(plain) {
		t.Errorf("an error without details became %q", Cause(plain))
	}
}
