package output

import (
	"fmt"
	"os"

	"loggia/internal/hostfs"
	"loggia/internal/terminal"
)

// PrintSecret is Print for a result that holds a secret.
func (p *Printer) PrintSecret(v any, t Table) error {
	p.ProtectOutput()
	return p.Print(v, t)
}

// ProtectOutput must be called before a secret is written to Out. If Out is an empty file, such as one that the shell
// has just created, ProtectOutput removes the access of other users. A file that already has content keeps its mode,
// and causes a warning.
//
// If the file's group is not the user's own, that group keeps its read access. Such a group was chosen on purpose, as
// in /etc/loggia, where the service reads its files through the group.
func (p *Printer) ProtectOutput() {
	file, ok := p.Out.(*os.File)
	if !ok {
		return
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() || !hostfs.Exposed(info) {
		return
	}

	mode := os.FileMode(0o600)
	if hostfs.Group(info) != os.Getegid() {
		mode |= info.Mode() & 0o040
	}
	if info.Size() == 0 {
		_ = file.Chmod(mode) // a file system may also ignore it, so the result is read back
		info, err = file.Stat()
	}

	switch {
	case err != nil || info.Mode().Perm()&^mode&0o077 != 0:
		p.Warnf("other users can read the output file, which holds a secret; set mode %04o", mode)
	case hostfs.Exposed(info):
		p.Notef("note: the output file holds a secret, and its group can read it")
	}
}

// OfferJoin prints a shell command that joins another machine: it passes the join token to loggia with the given
// arguments, which must already be quoted, and starts the service. The command uses the shell's echo to keep the token
// out of the process list. OfferJoin prints nothing unless standard error is a terminal, and leaves out the token if
// standard output is redirected.
func (p *Printer) OfferJoin(intro, token, arguments, service string) {
	if !terminal.IsTerminal(p.Err) {
		return
	}
	if terminal.IsTerminal(p.Out) {
		fmt.Fprintf(p.Err, "\n%s\n\n", intro)
		p.Notef("  echo %s | loggia %s --token-file /dev/stdin && systemctl enable --now %s", ShellQuote(token), arguments, service)
		return
	}
	fmt.Fprintf(p.Err, "\nCopy the token to a file on the other machine. %s\n\n", intro)
	p.Notef("  loggia %s --token-file FILE && systemctl enable --now %s", arguments, service)
}
