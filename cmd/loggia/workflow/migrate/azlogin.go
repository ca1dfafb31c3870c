package migrate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

const (
	azTimeout = 2 * time.Minute
	// renewalMargin is how long before its expiry a token is renewed. az returns its cached token until 5 minutes before.
	renewalMargin = 4 * time.Minute
)

// errLogin marks a failure of az, after which no request to Azure can succeed.
var errLogin = errors.New("cannot use the login of the Azure CLI")

// azLogin gets tokens from the Azure CLI. It is not safe for concurrent use.
type azLogin struct {
	// run runs az and decodes its output.
	run func(ctx context.Context, out any, args ...string) error
	// subscription must be a GUID. On Windows, az is a batch file, and cmd.exe would interpret other characters.
	subscription string

	token   string
	renewAt time.Time
}

// runAz starts az from PATH. On Windows, the lookup finds az.cmd.
func runAz(ctx context.Context, out any, args ...string) error {
	limited, cancel := context.WithTimeout(ctx, azTimeout)
	defer cancel()
	cmd := exec.CommandContext(limited, "az", append(args, "--output", "json")...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second
	stdout, err := cmd.Output()
	switch command := "az " + strings.Join(args[:2], " "); {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, exec.ErrNotFound):
		return fmt.Errorf("%w: az is not in PATH; install it and run az login", errLogin)
	case err != nil:
		return fmt.Errorf("%w: %s: %v: %.1000s; check az login and az account list", errLogin, command, err,
			bytes.TrimSpace(stderr.Bytes()))
	case json.Unmarshal(stdout, out) != nil: // the output can hold a token, so it is not shown
		return fmt.Errorf("%w: %s did not print the expected JSON", errLogin, command)
	}
	return nil
}

// endpoint returns the ARM endpoint of the active cloud.
func (l *azLogin) endpoint(ctx context.Context) (string, error) {
	var cloud struct {
		Endpoints struct{ ResourceManager string }
	}
	err := l.run(ctx, &cloud, "cloud", "show")
	return cloud.Endpoints.ResourceManager, err
}

// currentToken returns a token for the subscription, and renews it shortly before it expires.
func (l *azLogin) currentToken(ctx context.Context) (string, error) {
	if time.Now().Before(l.renewAt) {
		return l.token, nil
	}
	var out struct {
		AccessToken string
		Unix        json.Number `json:"expires_on"` // older releases of az lack it
		Local       string      `json:"expiresOn"`
	}
	if err := l.run(ctx, &out, "account", "get-access-token", "--subscription", l.subscription); err != nil {
		return "", err
	}
	if out.AccessToken == "" {
		return "", fmt.Errorf("%w: az account get-access-token printed no token", errLogin)
	}
	seconds, err := out.Unix.Int64()
	expires := time.Unix(seconds, 0)
	if err != nil {
		expires, _ = time.ParseInLocation(time.DateTime, out.Local, time.Local) // if unreadable, renew often
	}
	l.token, l.renewAt = out.AccessToken, time.Now().Add(max(time.Until(expires.Add(-renewalMargin)), 30*time.Second))
	return l.token, nil
}

func (l *azLogin) discardToken() { l.renewAt = time.Time{} }
