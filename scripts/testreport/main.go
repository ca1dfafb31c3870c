// Command testreport reads `go test -json` and shows what matters: a line per package, the output
// of what failed or was skipped, and as its last line "N passed, N failed, N skipped".
//
// If the input has several runs of a test, and it has both passed and failed, a line "flaky ..." says how often.
//
// With -times FILE, it writes how long each test took to that file, the slowest first.
//
// It exits with 1 if a test failed, was skipped or could not be built, or if no test ran.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"os"
)

func main() {
	times := flag.String("times", "", "write the seconds of each test to this `file`")
	flag.Parse()
	r := newReport(os.Stdout)
	if err := r.read(bufio.NewReader(os.Stdin)); err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
	r.finish()
	if *times != "" {
		if err := os.WriteFile(*times, r.times(), 0o644); err != nil {
			fmt.Fprintln(os.Stderr, "testreport:", err)
			os.Exit(1)
		}
	}
	if !r.good() {
		os.Exit(1)
	}
}
