package sdk_test

import (
	"context"
	"fmt"
	"log"

	"loggia/cmd/loggia/sdk"
)

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func Example() {
	ctx := context.Background()
	c, err := sdk.Connect(ctx, sdk.Options{})
	check(err)
	defer c.Close()
	_, err = c.Publish(ctx, "debian.raw.gz", "golden/debian/1.0.0", sdk.PublishOptions{Regions: []string{"west", "east"}})
	check(err)
	check(c.Wait(ctx, "golden/debian/1.0.0"))
	v, err := c.Pull(ctx, "golden/debian/latest", "debian.qcow2", sdk.PullOptions{})
	check(err)
	fmt.Println("pulled", v.Name)
	// Output: pulled 1.0.0
}

// A host that has an older image downloads only what has changed.
func ExampleClient_Pull() {
	ctx := context.Background()
	c, err := sdk.Connect(ctx, sdk.Options{})
	check(err)
	defer c.Close()
	_, err = c.Publish(ctx, "debian.raw", "golden/web/2.0.0", sdk.PublishOptions{})
	check(err)
	v, err := c.Pull(ctx, "golden/web/2.0.0", "web.vhdx", sdk.PullOptions{Seed: "debian.raw.gz"})
	check(err)
	fmt.Println(v.Disks[0].Size, "bytes")
	// Output: 1048576 bytes
}
