package service_test

import (
	"bytes"
	"testing"

	"loggia/api/resource"
	"loggia/testing/harness/memservice"
)

// A backup has the cluster secret and the state. Only the idempotency key is missing to derive a token.
func TestStateLacksTheKeyThatATokenIsDerivedFrom(t *testing.T) {
	const key = "a random request id"
	c := memservice.New(t)
	ctx := resource.WithCaller(c.Operator, resource.Caller{RequestID: key})
	_, first, err := c.Identity.CreateToken(ctx, "t", "", "")
	if _, second, _ := c.Identity.CreateToken(ctx, "t", "", ""); err != nil || first != second {
		t.Fatalf("the repeated request got another token: %v", err)
	}
	var saved bytes.Buffer
	if err := c.Machine.View().Write(&saved); err != nil || bytes.Contains(saved.Bytes(), []byte(key)) {
		t.Errorf("the state contains the key, or: %v", err)
	}
}
