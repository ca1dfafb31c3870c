package main

import (
	"errors"
	"os"
	"strings"
	"sync"
	"time"
	"unicode"

	"loggia/internal/textinput"
)

// currentToken returns the first of --token, the token file, LOGGIA_TOKEN, the saved login, and a new token
// for the service principal in the environment.
func (c *cli) currentToken() (string, error) {
	if token := textinput.Trim(c.token); token != "" {
		return token, nil
	}
	if c.tokenFile != "" {
		return parseFile("--token-file", c.tokenFile, parseToken)
	}
	if token := env("LOGGIA_TOKEN", ""); token != "" && !c.ignoreTokenVariable {
		return token, nil
	}
	token, err := savedToken(nodeURLs(c.address), time.Now())
	if credentials := serviceCredentialsFromEnv(); token == "" && credentials.given() && !c.ignoreTokenVariable {
		return c.serviceToken(credentials)
	}
	return token, err
}

func parseToken(text []byte) (string, error) {
	token := textinput.Trim(string(text))
	if token == "" || strings.ContainsFunc(token, unicode.IsControl) {
		return "", errors.New("must contain one token")
	}
	return token, nil
}

// renewing lets a long-running command pick up a new token file or login. It keeps the last token that it could read.
func (c *cli) renewing(token string) func() string {
	if token == "" {
		return nil
	}
	if info, err := os.Stat(c.tokenFile); err == nil && !info.Mode().IsRegular() {
		return nil // a pipe can be read only once
	}
	var mu sync.Mutex
	loaded := time.Now()
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(loaded) >= time.Second {
			if renewed, err := c.currentToken(); err == nil && renewed != "" {
				token = renewed
			}
			loaded = time.Now()
		}
		return token
	}
}
