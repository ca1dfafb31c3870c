package access

import (
	"context"
	"testing"

	"loggia/api/authn"
	"loggia/gallery"
	"loggia/node/nodetest"
)

// Behind a load balancer, the first use of a token can reach a node that has not applied its creation.
func TestCredentialsFromAnotherNode(t *testing.T) {
	static, hash := authn.NewToken("t1")
	for _, token := range []string{static, "x.y.alice"} {
		state, barriers := &rows{}, 0
		a := with(state)
		a.o.Reads = nodetest.Barrier(func(context.Context) error {
			barriers++
			state.principals = people().principals
			state.tokens = []*gallery.AccessToken{{ID: "t1", Hash: hash, Principal: "admin"}}
			return nil
		})
		for range 2 {
			if _, err := a.Verify(t.Context(), token); err != nil || barriers != 1 {
				t.Errorf("%v after %d barriers, want success after 1", err, barriers)
			}
		}
	}
}
