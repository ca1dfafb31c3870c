// Command figures generates the manual's performance figures and the README's chart from stored results.
//
// With -measure, it first runs the named measurements, or all of them, and replaces their results. It runs in the
// root of the repository.
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	measuring := flag.Bool("measure", false, "first repeat the measurements that the arguments name, or all")
	flag.Parse()
	if err := run(*measuring, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "figures:", err)
		os.Exit(1)
	}
}

func run(measuring bool, names []string) error {
	if measuring {
		if err := measureAll(names); err != nil {
			return err
		}
	} else if len(names) > 0 {
		return fmt.Errorf("%q: only -measure takes arguments", names)
	}
	files, err := generate(os.DirFS("."))
	if err != nil {
		return err
	}
	for path, text := range files {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
