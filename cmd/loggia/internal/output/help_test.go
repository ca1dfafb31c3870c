package output

import "testing"

func TestFitHelp(t *testing.T) {
	const help = `Publish a disk image as a version and wait until all of its regions
have it.

Examples:
  loggia version revoke prod/debian/1.0.0 --reason "it does not boot"  # in all regions

Flags:
  --wait string   regions to wait for: local, a number, all or none
  --a-flag-with-a-long-name strings   target regions, such as west,east
`
	const want = `Publish a disk image as a version and wait until all of its
regions have it.

Examples:
  # in all regions
  loggia version revoke prod/debian/1.0.0 --reason \
        "it does not boot"

Flags:
  --wait string   regions to wait for: local, a number, all
                  or none
  --a-flag-with-a-long-name strings
        target regions, such as west,east
`
	if got := FitHelp(help, 60); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
