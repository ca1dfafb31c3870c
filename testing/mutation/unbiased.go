package main

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// reportUnbiased prints the test and the seed that find each bug. It runs the simulation as
// make simulate does, without favoring the operations that reach the bug. A bug that is not found is no error.
func reportUnbiased(ctx context.Context, selected []bug, seeds int) error {
	// The empty values override a bias in the caller's environment.
	env := []string{"LOGGIA_SEED=1", "LOGGIA_SEEDS=" + strconv.Itoa(seeds), "LOGGIA_STEPS=", "LOGGIA_OFTEN="}
	for _, b := range selected {
		tests := "^Test(Model|SilentFaults)$"
		if b.tests == livenessTest || b.tests == calmTests { // the others heal every fault, and accept every alarm
			tests = b.tests
		}
		out, failed, err := b.goTest(ctx, env, "-timeout=0", "-run", tests, "./testing/simulation")
		if err != nil {
			return err
		}
		verdict := "No"
		if failed {
			if verdict, err = failedSeed(out); err != nil {
				return err
			}
		}
		fmt.Printf("| %s | %s |\n", b.name, verdict)
	}
	return nil
}

// failedSeed reads the output of a failed simulation, and says which test and seed have found the bug.
func failedSeed(out string) (string, error) {
	if m := regexp.MustCompile(`--- FAIL: (\w+)/(\d+)`).FindStringSubmatch(out); m != nil {
		return fmt.Sprintf("`%s`, seed %s", m[1], m[2]), nil
	}
	if m := regexp.MustCompile(`--- FAIL: (TestCalm\w+)`).FindStringSubmatch(out); m != nil {
		return "`" + m[1] + "`", nil
	}
	if strings.Contains(out, "panic: ") {
		return "A panic", nil
	}
	return "", fmt.Errorf("no seed failed:\n%s", out)
}
