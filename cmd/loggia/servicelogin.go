package main

import (
	"context"
	"fmt"
	"regexp"
	"time"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/internal/textinput"
)

const (
	serviceLoginTimeout = time.Minute
	serviceLoginRetry   = time.Minute // slower than the cluster's throttle of failed logins
	maxFederatedToken   = 64 << 10
)

// serviceCredentials identify a service principal. If both are set, the federated token is used.
type serviceCredentials struct {
	clientID, secret string
	tokenFile        string
	tokenSetting     string // the flag or variable that named tokenFile
}

func serviceCredentialsFromEnv() serviceCredentials {
	return serviceCredentials{clientID: env("LOGGIA_CLIENT_ID", ""), secret: env("LOGGIA_CLIENT_SECRET", ""),
		tokenFile: env("LOGGIA_FEDERATED_TOKEN_FILE", ""), tokenSetting: "LOGGIA_FEDERATED_TOKEN_FILE"}
}

func (s serviceCredentials) given() bool { return s.secret != "" || s.tokenFile != "" }

// login reads the token file each time, since Kubernetes replaces it.
func (s serviceCredentials) login(ctx context.Context, cl *client.Client) (string, time.Time, error) {
	if s.clientID == "" {
		return "", time.Time{}, clierr.Usagef("LOGGIA_CLIENT_ID is required with a client secret or federated token; " +
			"loggia acl principal list shows client ids")
	}
	ctx, cancel := context.WithTimeout(ctx, serviceLoginTimeout)
	defer cancel()
	if s.tokenFile == "" {
		token, expires, err := cl.LoginWithSecret(ctx, s.clientID, s.secret)
		if err != nil {
			err = fmt.Errorf("LOGGIA_CLIENT_ID and LOGGIA_CLIENT_SECRET: %w", err)
		}
		return token, expires, err
	}
	jwt, err := parseFile(s.tokenSetting, s.tokenFile, parseJWT)
	if err != nil {
		return "", time.Time{}, err
	}
	return cl.LoginWithFederatedToken(ctx, s.clientID, jwt)
}

var jwtPattern = regexp.MustCompile(`^[\w-]+\.[\w-]+\.[\w-]+$`)

// parseJWT checks only the form, so that no other file is sent to the cluster. Its error does not quote the text.
func parseJWT(text []byte) (string, error) {
	token := textinput.Trim(string(text))
	if len(token) > maxFederatedToken || !jwtPattern.MatchString(token) {
		return "", fmt.Errorf("must hold one JWT of at most %d bytes and nothing else; "+
			"from GitHub's response, extract it with jq -r .value", maxFederatedToken)
	}
	return token, nil
}

// serviceSession is the access token that a command obtained for itself. It is never saved.
type serviceSession struct {
	token   string
	renewAt time.Time
}

// serviceToken logs in as a service principal, and again when half of the token's lifetime has passed.
func (c *cli) serviceToken(credentials serviceCredentials) (string, error) {
	now := time.Now().Round(0) // the wall clock keeps running while the machine sleeps
	if c.session.token != "" && now.Before(c.session.renewAt) {
		return c.session.token, nil
	}
	cl, err := c.clientWith("")
	if err != nil {
		return "", err
	}
	defer cl.Close()
	token, expires, err := credentials.login(c.ctx, cl)
	if err == nil {
		c.session = serviceSession{token, now.Add(expires.Sub(now) / 2)}
	} else if c.session.token != "" && c.ctx.Err() == nil {
		c.session.renewAt = now.Add(serviceLoginRetry)
		fmt.Fprintf(c.err, "warning: cannot renew the access token: %s\n", errorText(err))
	}
	return token, err
}
