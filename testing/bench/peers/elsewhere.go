package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"loggia/testing/bench/measure"
)

// elsewhere lists the goals that involve no other tool. Each has its own benchmark, which writes its verdicts to a
// file.
var elsewhere = []struct{ goals, target, file string }{
	{"memory over disk sizes, and with ten transfers", "bench NAME=memory", "memory/memory.json"},
	{"bytes sent again after kill -9", "faults", "faults/faults.json"},
}

// printElsewhere prints the latest verdicts of the other benchmarks below dir, with their dates. They do not affect
// this run's result.
func printElsewhere(out io.Writer, dir string) error {
	for _, rig := range elsewhere {
		found, at, err := readVerdicts(filepath.Join(dir, rig.file))
		when := at.Format(time.DateTime)
		if errors.Is(err, fs.ErrNotExist) {
			when = "has not run here"
		} else if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(out, "\n%s (make %s, %s)\n", rig.goals, rig.target, when); err != nil {
			return err
		}
		if err := found.Print(out); err != nil {
			return err
		}
	}
	return nil
}

func readVerdicts(file string) (found measure.Verdicts, at time.Time, err error) {
	info, err := os.Stat(file)
	if err != nil {
		return found, at, err
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return found, at, err
	}
	if err := json.Unmarshal(text, &found); err != nil {
		return found, at, fmt.Errorf("%s: %w", file, err)
	}
	return found, info.ModTime(), nil
}
