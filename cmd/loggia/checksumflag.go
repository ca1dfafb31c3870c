package main

import (
	"errors"
	"fmt"
	"strings"

	"loggia/cmd/loggia/workflow/clierr"
	"loggia/internal/checksum"
	"loggia/internal/textinput"
)

// checksumValue is --checksum: ALGORITHM:HEX, or the text of a checksum list, which may be a single digest.
// It rejects an empty value, so that an unset shell variable cannot turn the check off.
type checksumValue string

func (v *checksumValue) String() string { return string(*v) }
func (v *checksumValue) Type() string   { return "string" }

// Set reads a list file at once, because a pipe can be read only once.
func (v *checksumValue) Set(s string) error {
	text := textinput.Trim(s)
	_, digestErr := checksum.Parse(text)
	if _, listErr := checksum.ParseList([]byte(text)); digestErr == nil || listErr == nil {
		*v = checksumValue(text)
		return nil
	}
	if strings.Contains(s, "://") {
		return errors.New("must not be a URL; download the checksum list and name its file")
	}
	list, err := textinput.ReadFile(s)
	if err != nil {
		return fmt.Errorf("must be 64 or 128 hex digits, optionally after sha256: or sha512:, or a file with a checksum list (%w)", err)
	}
	*v = checksumValue(list)
	_, err = checksum.ParseList(list)
	return err
}

// of returns the checksum of a file as ALGORITHM:HEX, or "" if the flag was not given. file is a slash-separated path.
func (v *checksumValue) of(file string) (string, error) {
	if _, err := checksum.Parse(string(*v)); err == nil || *v == "" {
		return string(*v), nil
	}
	list, _ := checksum.ParseList([]byte(*v)) // checked by Set
	sum, err := list.Find(file)
	if err != nil {
		return "", clierr.Usagef("--checksum: %w; or give the file's SHA-256 or SHA-512 itself", err)
	}
	return sum.Algorithm + ":" + sum.Hex, nil
}
