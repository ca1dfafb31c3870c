package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"loggia/api/client"
	"loggia/api/v1"
)

// publicCIIssuers give a token with any audience to everybody who runs a job there.
var publicCIIssuers = []string{
	"https://token.actions.githubusercontent.com",
	"https://gitlab.com",
	"https://agent.buildkite.com",
	"https://app.terraform.io",
}

// OpenIssuer returns a warning if an issuer makes a user of any stranger's CI job.
func OpenIssuer(i v1.Issuer) (Finding, bool) {
	return Finding{Status: Warning, Check: "issuer", Subject: i.Name,
			Detail: fmt.Sprintf("--auto-create makes a user of any stranger's CI job at %s", i.URL),
			Advice: fmt.Sprintf(`Run "loggia acl issuer remove %s", and give CI access with "loggia acl principal federation add".`, i.Name)},
		i.AutoCreate && slices.Contains(publicCIIssuers, strings.ToLower(strings.TrimRight(i.URL, "/")))
}

func (d *doctor) checkIssuers(ctx context.Context, cl *client.Client, _ v1.Status) {
	var issuers v1.List[v1.Issuer]
	d.fetch(ctx, "issuer", "all", func(ctx context.Context) (err error) {
		issuers, err = cl.Issuers(ctx)
		return err
	})
	for _, i := range issuers.Value {
		if finding, open := OpenIssuer(i); open {
			d.findings = append(d.findings, finding)
		}
	}
}
