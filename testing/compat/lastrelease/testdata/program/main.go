// Command program prints what a Go program can learn from the calls of package sdk.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"loggia/cmd/loggia/sdk"
)

// report prints only the properties that hold, so that a new one counts as an addition.
func report(call string, err error) {
	fmt.Println(call, "exits with", sdk.ExitCode(err))
	for property, holds := range map[string]bool{
		"is ErrUsage":     errors.Is(err, sdk.ErrUsage),
		"is ErrNotFound":  errors.Is(err, sdk.ErrNotFound),
		"is ErrConflict":  errors.Is(err, sdk.ErrConflict),
		"is ErrNotExist":  errors.Is(err, os.ErrNotExist),
		"is Canceled":     errors.Is(err, context.Canceled),
		"equals Canceled": err == context.Canceled,
		"keeps the text":  err != nil && strings.Contains(err.Error(), "ran with --force"),
	} {
		if holds {
			fmt.Println(call, property)
		}
	}
}

func main() {
	ctx := context.Background()
	c, err := sdk.Connect(ctx, sdk.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	for i, file := range []string{"old.raw", "old.raw", "new.raw", "ran with --force"} {
		_, err = c.Publish(ctx, file, "g/i/1.0.0", sdk.PublishOptions{Regions: []string{"west", "east"}})
		report(fmt.Sprint("publish ", i), err)
	}
	for _, name := range []string{"g/i/1.0.0", "g/i/latest", "g/i/2.0.0", "g"} {
		report("wait for "+name, c.Wait(ctx, name))
		v, err := c.Pull(ctx, name, "pulled.raw", sdk.PullOptions{Seed: "new.raw"})
		report("pull "+name+" as "+v.Name, err)
	}
	pulled, err := os.ReadFile("pulled.raw")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("pulled words:", strings.Count(string(pulled), "old\x00"))

	canceled, cancel := context.WithCancel(ctx)
	cancel()
	report("canceled wait", c.Wait(canceled, "g/i/1.0.0"))
	_, err = c.Pull(canceled, "g/i/1.0.0", "canceled.raw", sdk.PullOptions{})
	report("canceled pull", err)
	for _, options := range []any{sdk.Options{}, sdk.PublishOptions{}, sdk.PullOptions{}, sdk.WaitOptions{}} {
		if _, err := json.Marshal(options); err == nil {
			fmt.Printf("%T can be encoded\n", options)
		}
	}
}
