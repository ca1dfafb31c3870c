package azure_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"loggia/testing/harness/memservice"
)

func TestOnlyWritersSeeFeedSecrets(t *testing.T) {
	const link = "https://a.example/feeds/files/f/loggia-feed.00000000-0000-4000-8000-000000000001.hush/i/i-1.0.0.raw"
	const id = groupID + "/providers/Microsoft.Compute/images/m"
	c := memservice.New(t)
	c.AddImage()
	reader, writer := c.As("", "Reader", ""), c.As("", "Contributor", "")
	c.Must(c.ARM.Do(writer, newCall("PUT", id,
		`{"location":"north","properties":{"storageProfile":{"osDisk":{"osType":"Linux","blobUri":"`+link+`"}}}}`)))
	for ctx, want := range map[context.Context]string{reader: "/f/loggia-feed.REDACTED/i/", writer: link} {
		if result, err := c.ARM.Do(ctx, newCall("GET", id, "")); !strings.Contains(fmt.Sprint(result.Body), want) {
			t.Errorf("want %s, got %v, %v", want, result.Body, err)
		}
	}
}
