// Package connection finds the cluster and the credentials in explicit choices, variables, contexts and saved logins.
package connection

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"time"
	"unicode"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/contexts"
	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/clierr"
	"loggia/internal/progress"
	"loggia/internal/remedy"
	"loggia/internal/textinput"
)

// Settings say which cluster a command talks to, as whom, and in which scope. They start with the values of variables.
// Choose replaces those, and ApplyContext fills in the rest.
type Settings struct {
	Log     progress.Log    // for warnings
	Agent   string          // the User-Agent header
	Context context.Context // of the running command; it cancels the logins that renew a token

	Addresses []string
	CACert    string
	Scope     arm.Scope
	Zone      string
	NoRetry   bool // for callers that must not wait for a cluster that is down

	token, tokenFile string
	session          serviceSession

	chosen              Choices
	contextName         string
	contextApplied      bool
	saved               *contexts.Context // set if the addresses come from it
	ignoreTokenVariable bool              // set by a chosen context
	tokenOfContext      bool
	clientIDWarning     *sync.Once // shared with the copies of ClientIn
	identity            *identity  // also shared
}

// New returns the settings that the LOGGIA_ variables describe.
func New(ctx context.Context, log progress.Log, agent string) *Settings {
	return &Settings{
		Log:       log,
		Agent:     agent,
		Context:   ctx,
		Addresses: textinput.List(param.Getenv("LOGGIA_ADDRESS", "")),
		CACert:    param.Getenv("LOGGIA_CACERT", ""),
		Scope: arm.Scope{
			Subscription:  param.Getenv("LOGGIA_SUBSCRIPTION", ""),
			ResourceGroup: param.Getenv("LOGGIA_RESOURCE_GROUP", ""),
		},
		tokenFile:       param.Getenv("LOGGIA_TOKEN_FILE", ""),
		contextName:     param.Getenv("LOGGIA_CONTEXT", ""),
		clientIDWarning: new(sync.Once),
		identity:        &identity{},
	}
}

// Choices are the settings that a user has given explicitly. Nil leaves a setting to its variable and to the context.
type Choices struct {
	Addresses                   *[]string
	Context, CACert             *string
	Token, TokenFile            *string
	Subscription, ResourceGroup *string
}

// Choose replaces the values of variables. It must precede the first use of the settings.
func (s *Settings) Choose(c Choices) {
	s.chosen = c
	replace(&s.Addresses, c.Addresses)
	replace(&s.contextName, c.Context)
	replace(&s.CACert, c.CACert)
	replace(&s.token, c.Token)
	replace(&s.tokenFile, c.TokenFile)
	replace(&s.Scope.Subscription, c.Subscription)
	replace(&s.Scope.ResourceGroup, c.ResourceGroup)
}

func replace[T any](setting, chosen *T) {
	if chosen != nil {
		*setting = *chosen
	}
}

// Client returns a client of the cluster that the settings name.
func (s *Settings) Client() (*client.Client, error) {
	if err := s.ApplyContext(); err != nil {
		return nil, err
	}
	token, err := s.currentToken()
	if err != nil {
		return nil, err
	}
	s.warnOfIgnoredClientID(token)
	return s.ClientWith(token)
}

// ClientWith is like Client, but uses the given token. An empty token means no authentication.
func (s *Settings) ClientWith(token string) (*client.Client, error) {
	if err := s.ApplyContext(); err != nil {
		return nil, err
	}

	retryTimeout, err := s.RetryTimeout()
	if err != nil {
		return nil, err
	}
	stallTimeout, err := StallTimeout()
	if err != nil {
		return nil, err
	}

	var found contexts.Discovery
	if s.saved != nil {
		found = s.saved.Discovery
	}
	cl, err := client.New(client.Options{
		Addresses:     NodeURLs(s.Addresses),
		Token:         token,
		CACert:        s.CACert,
		Agent:         s.Agent,
		Fallbacks:     found.Fallbacks,
		Nodes:         found.Remote,
		Region:        found.Region,
		RetryTimeout:  retryTimeout,
		StallTimeout:  stallTimeout,
		Notifier:      s.Log,
		Zone:          cmp.Or(s.Zone, param.Getenv("LOGGIA_ZONE", "")),
		TokenSource:   s.renewing(token),
		Subscription:  s.Scope.Subscription,
		ResourceGroup: s.Scope.ResourceGroup,
	})
	if err != nil {
		return nil, clierr.Usage(err)
	}
	return cl, nil
}

// RetryTimeout returns how long a command waits for a node that restarts.
func (s *Settings) RetryTimeout() (time.Duration, error) {
	if s.NoRetry {
		return 0, nil
	}
	text := cmp.Or(param.Getenv("LOGGIA_RETRY_TIMEOUT", ""), "20s")
	timeout, err := textinput.ParseDuration(text)
	if err != nil || timeout < 0 {
		return 0, clierr.Usagef("LOGGIA_RETRY_TIMEOUT %q: must be a duration such as 2m, or 0 to fail at once", text)
	}
	return timeout, nil
}

// StallTimeout returns how long a request may make no progress, or 0 for the client's default.
func StallTimeout() (time.Duration, error) {
	text := param.Getenv("LOGGIA_STALL_TIMEOUT", "")
	if text == "" {
		return 0, nil
	}
	timeout, err := textinput.ParseDuration(text)
	if err != nil || timeout <= 0 {
		return 0, clierr.Usagef("LOGGIA_STALL_TIMEOUT %q: must be a duration above 0, such as 20s", text)
	}
	return timeout, nil
}

// ClientIn is like Client, but looks names up in another scope.
func (s *Settings) ClientIn(scope arm.Scope) (*client.Client, error) {
	scoped := *s
	scoped.Scope = scope
	return scoped.Client()
}

// NodeURLs trims addresses, drops empty ones and adds https:// where the scheme is missing.
func NodeURLs(addresses []string) []string {
	urls := textinput.List(strings.Join(addresses, ","))
	for i, address := range urls {
		if !strings.Contains(address, "://") {
			urls[i] = "https://" + address
		}
	}
	return urls
}

// currentToken returns the first of --token, the token file, LOGGIA_TOKEN, the saved login, and a new token
// for the service principal in the environment.
func (s *Settings) currentToken() (string, error) {
	if token := textinput.Trim(s.token); token != "" {
		return token, nil
	}
	if s.tokenFile != "" {
		return param.ParseFile(remedy.TokenFile, s.tokenFile, parseToken)
	}
	if token := param.Getenv("LOGGIA_TOKEN", ""); token != "" && !s.ignoreTokenVariable {
		return token, nil
	}
	return s.loginToken()
}

func parseToken(text []byte) (string, error) {
	token := textinput.Trim(string(text))
	if token == "" || strings.ContainsFunc(token, unicode.IsControl) {
		return "", errors.New("must contain one token")
	}
	return token, nil
}

// renewing returns a token source that reloads the token at most once a second, so that a long-running command picks up
// a new token file, or a new login of the same principal. If a reload fails, the source keeps the last token.
func (s *Settings) renewing(token string) func() string {
	if token == "" {
		return nil
	}
	if info, err := os.Stat(s.tokenFile); err == nil && !info.Mode().IsRegular() {
		return nil // a pipe can be read only once
	}
	var mu sync.Mutex
	loaded := time.Now()
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(loaded) >= time.Second {
			if renewed, err := s.currentToken(); err == nil && renewed != "" {
				token = renewed
			}
			loaded = time.Now()
		}
		return token
	}
}
