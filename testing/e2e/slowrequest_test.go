package e2e

import (
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
)

// Behind a load balancer, a client's question about its silent request may reach any node.
func TestAnyNodeKnowsARunningRequest(t *testing.T) {
	t.Parallel()
	c := startDev(t, "west,east")
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	defer transport.CloseIdleConnections()
	send := func(method, url string, body io.Reader) (string, error) {
		req, _ := http.NewRequest(method, url, body)
		req.Header.Set("Authorization", "Bearer "+c.vars["LOGGIA_TOKEN"])
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return "", err
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		return string(text), err
	}
	expect := func(want string) {
		for _, region := range []string{"west", "east"} {
			within(t, waitTimeout, region+" to say "+want, func() error {
				got, err := send(http.MethodGet, c.address(region)+"/v1/requests/7", nil)
				if err == nil && !strings.Contains(got, want) {
					err = errors.New(got)
				}
				return err
			})
		}
	}

	body, rest := io.Pipe()
	defer rest.Close()
	go send(http.MethodPost, c.address("west")+"/v1/uploads?track=7", body)
	rest.Write([]byte("{"))
	expect(`"running":true,"blockedSeconds":`)
	rest.Close()
	expect(`"running":false`)
}
