package main

import (
	"fmt"
	"strings"
)

// Limits on the retained output of one test, in bytes.
const (
	maxHead = 8 << 10  // the seed is printed first
	maxTail = 64 << 10 // a failure is printed last
	maxDump = 32 << 10 // a crash prints its cause, then every goroutine
)

// crashes are the prefixes with which the runtime starts a crash report.
var crashes = []string{"panic: ", "fatal error: ", "SIGSEGV: ", "SIGBUS: ", "SIGABRT: ", "SIGQUIT: ", "ThreadSanitizer: "}

// excerpt is a bounded part of a test's output: its beginning, the beginning of the first crash in it, and its end.
type excerpt struct {
	cause   string // the first line of a crash
	kept    []byte
	room    int // bytes that go to kept, beyond maxHead
	dropped int // lines between kept and tail
	tail    []string
	size    int // bytes in tail
}

func (e *excerpt) add(line string) {
	if e.cause == "" && crash(line) {
		before := e.String()
		*e = excerpt{cause: strings.TrimSpace(line), kept: []byte(before), room: len(before) + maxDump}
	}
	if len(e.kept) < maxHead+e.room {
		e.kept = append(e.kept, line...)
		return
	}
	e.tail, e.size = append(e.tail, line), e.size+len(line)
	for e.size > maxTail && len(e.tail) > 1 {
		e.tail, e.size = e.tail[1:], e.size-len(e.tail[0])
		e.dropped++
	}
}

func crash(line string) bool {
	for _, prefix := range crashes {
		if strings.HasPrefix(line, prefix) {
			return true
		}
	}
	return false
}

func (e excerpt) String() string {
	gap := ""
	if e.dropped > 0 {
		gap = fmt.Sprintf("[%d lines left out]\n", e.dropped)
	}
	return string(e.kept) + gap + strings.Join(e.tail, "")
}
