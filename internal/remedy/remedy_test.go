package remedy

import (
	"errors"
	"fmt"
	"io"
	"testing"
)

func TestOnlyTermsChangeTheirWords(t *testing.T) {
	words := Words{Force: "Force", ChooseFormat: "Format %q"}
	advice := Errorf("%s: %w; use %s", "--force 5%d", io.EOF, Force)
	carried := Carry(errors.New(`no "--force"; use --force`), Force)
	for _, c := range []struct {
		err              error
		command, program string
	}{
		{advice, "--force 5%d: EOF; use --force", "--force 5%d: EOF; use Force"},
		{fmt.Errorf("%w (--force)", advice), "--force 5%d: EOF; use --force (--force)", "--force 5%d: EOF; use Force (--force)"},
		{errors.Join(io.EOF, Errorf("%s or %s", ChooseFormat.With("raw"), Seed)), "EOF\n--format raw or --seed", "EOF\nFormat \"raw\" or --seed"},
		{carried, `no "--force"; use --force`, `no "--force"; use Force`},
	} {
		if c.err.Error() != c.command || words.Text(c.err) != c.program {
			t.Errorf("got %q and %q, want %q and %q", c.err, words.Text(c.err), c.command, c.program)
		}
	}
	if !errors.Is(advice, io.EOF) || Carried(advice) != "" || Carried(fmt.Errorf("call: %w", carried)) != Force {
		t.Error("an error has lost its cause or its remedy")
	}
}
