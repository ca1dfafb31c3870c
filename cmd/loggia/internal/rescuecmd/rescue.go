// Package rescuecmd implements loggia rescue.
package rescuecmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/rescue"
	"loggia/internal/budget"
	"loggia/internal/printable"
	"loggia/internal/progress"
)

// maxDamageShown limits the warnings about single entries.
const maxDamageShown = 5

func Rescue(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "rescue",
		Short:   "Get versions back from stores whose cluster is lost",
		GroupID: cli.GroupCluster,
		Long: `Each store has a catalog of the versions that it holds. These commands read it, and change nothing in the
stores. If you have a backup of the cluster, loggia operator restore gets back more.`,
	}
	cmd.AddCommand(listCommand(env.UI), pullCommand(env.UI), importCommand(env))
	return cmd
}

// open reads the catalogs, and says how old they are and what they may lack.
func (f *storeFlags) open(ctx context.Context, ui *output.Printer, tempDir string) (*rescue.Rescue, error) {
	o, err := f.options(ctx)
	if err != nil {
		return nil, err
	}
	o.TempDir = tempDir
	done := progress.Waiting(ui.Err, "reading the catalogs")
	o.Budget = budget.OfProcess()
	r, err := rescue.Open(ctx, o)
	done()
	if err != nil {
		return nil, err
	}
	r.AllowIncomplete = f.allowIncomplete

	for _, c := range r.Catalogs {
		reportCatalog(ui, c)
	}
	for _, locked := range r.Locked {
		ui.Warnf("%s of an encryption set cannot be read: %s", count(locked.Versions, "version"), locked.Reason)
	}
	for _, damage := range r.Damaged[:min(len(r.Damaged), maxDamageShown)] {
		ui.Warn(damage.Error())
	}
	if more := len(r.Damaged) - maxDamageShown; more > 0 {
		ui.Warnf("%d more catalog entries are damaged", more)
	}
	return r, nil
}

func reportCatalog(ui *output.Printer, c *rescue.Catalog) {
	if c.Cluster == "" {
		ui.Warnf("store %s has no catalog, so its disks have no names; it is empty, or an earlier release has written it", c.Store)
		return
	}
	age := "at an unknown time"
	if !c.Updated.IsZero() {
		age = fmt.Sprintf("%s (%s)", printable.Ago(c.Updated, time.Now()), c.Updated.UTC().Format(time.RFC3339))
	}
	ui.Notef("store %s, region %s: the catalog was last updated %s, and knows of no later revocation", c.Store,
		printable.Dash(string(c.Region)), age)
	if !c.Complete {
		ui.Warnf("the catalog of store %s is incomplete: entries are missing, or its last update was interrupted", c.Store)
	}
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
