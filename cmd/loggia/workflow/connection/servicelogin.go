package connection

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/clierr"
	"loggia/internal/remedy"
	"loggia/internal/textinput"
)

const (
	serviceLoginTimeout = time.Minute
	serviceLoginRetry   = time.Minute // slower than the cluster's throttle of failed logins
	maxFederatedToken   = 64 << 10
)

// ServiceCredentials identify a service principal. If both a secret and a TokenFile are set, the federated token in
// TokenFile is used.
type ServiceCredentials struct {
	ClientID, secret string
	TokenFile        string
	TokenSetting     string // the flag or variable that named TokenFile
}

func ServiceCredentialsFromEnv() ServiceCredentials {
	return ServiceCredentials{
		ClientID:     param.Getenv("LOGGIA_CLIENT_ID", ""),
		secret:       param.Getenv("LOGGIA_CLIENT_SECRET", ""),
		TokenFile:    param.Getenv("LOGGIA_FEDERATED_TOKEN_FILE", ""),
		TokenSetting: "LOGGIA_FEDERATED_TOKEN_FILE",
	}
}

func (s ServiceCredentials) given() bool { return s.secret != "" || s.TokenFile != "" }

// Login logs in as the service principal, and returns an access token and its expiry time. It reads the token file on
// every call, since Kubernetes replaces that file.
func (s ServiceCredentials) Login(ctx context.Context, cl *client.Client) (string, time.Time, error) {
	if s.ClientID == "" {
		return "", time.Time{}, clierr.Usagef("LOGGIA_CLIENT_ID is required with a client secret or federated token; " +
			"loggia acl principal list shows client ids")
	}
	ctx, cancel := context.WithTimeout(ctx, serviceLoginTimeout)
	defer cancel()
	if s.TokenFile == "" {
		token, expires, err := cl.LoginWithSecret(ctx, s.ClientID, s.secret)
		if err != nil {
			err = fmt.Errorf("LOGGIA_CLIENT_ID and LOGGIA_CLIENT_SECRET: %w", err)
		}
		return token, expires, err
	}
	jwt, err := param.ParseFile(s.TokenSetting, s.TokenFile, parseJWT)
	if err != nil {
		return "", time.Time{}, err
	}
	return cl.LoginWithFederatedToken(ctx, s.ClientID, jwt)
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
func (s *Settings) serviceToken(credentials ServiceCredentials) (string, error) {
	now := time.Now().Round(0) // the wall clock keeps running while the machine sleeps
	if s.session.token != "" && now.Before(s.session.renewAt) {
		return s.session.token, nil
	}
	cl, err := s.ClientWith("")
	if err != nil {
		return "", err
	}
	defer cl.Close()
	token, expires, err := credentials.Login(s.Context, cl)
	if err == nil {
		s.session = serviceSession{token, now.Add(expires.Sub(now) / 2)}
	} else if s.session.token != "" && s.Context.Err() == nil {
		s.session.renewAt = now.Add(serviceLoginRetry)
		s.Log.Warnf("cannot renew the access token: %v", err)
	}
	return token, err
}

// warnOfIgnoredClientID warns if the command's token is a saved one, although LOGGIA_CLIENT_ID names a principal.
func (s *Settings) warnOfIgnoredClientID(token string) {
	id := ServiceCredentialsFromEnv().ClientID
	if id == "" || token == "" || strings.EqualFold(id, claimsOf(token).AppID) {
		return
	}
	source := "the saved login"
	advice := remedy.Newf("run loggia logout")
	if s.tokenOfContext {
		source = "the context's token"
		advice = remedy.Newf("set LOGGIA_ADDRESS and LOGGIA_CACERT in place of the context")
	} else if saved, _ := savedToken(NodeURLs(s.Addresses), time.Now()); saved != token {
		return
	} else if s.ignoreTokenVariable {
		advice = remedy.Newf("%s and omit %s", advice, remedy.Context)
	}
	s.clientIDWarning.Do(func() {
		s.Log.Warnf("LOGGIA_CLIENT_ID %.64q is ignored, because %s takes precedence; to act as that principal, %s", id, source, advice)
	})
}
