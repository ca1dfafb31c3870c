package rescuecmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/rescue"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/printable"
	"loggia/node/data/catalog"
)

// listing is the JSON output of loggia rescue list.
type listing struct {
	Catalogs []*rescue.Catalog `json:"catalogs"`
	Versions []listedVersion   `json:"versions"`
	Orphans  []*rescue.Orphan  `json:"disksWithoutEntry"`
	Locked   []rescue.Locked   `json:"locked,omitempty"`
	Damaged  []string          `json:"damaged,omitempty"`
}

type listedVersion struct {
	Subscription gallery.SubscriptionID `json:"subscription"`
	Name         string                 `json:"name"`
	State        string                 `json:"state"`
	Published    time.Time              `json:"published"`
	Disks        []listedDisk           `json:"disks"`
	Aliases      []string               `json:"aliases,omitempty"` // latest and channels
	Signed       bool                   `json:"signed,omitempty"`  // by any key; not verified
	Encrypted    bool                   `json:"encrypted,omitempty"`
	Revocation   *catalog.Revocation    `json:"revocation,omitempty"`
	Deleted      time.Time              `json:"softDeleted,omitzero"`
	Doubt        string                 `json:"doubt,omitempty"`
	InDoubt      string                 `json:"definitionInDoubt,omitempty"` // why its definition may lack entries, or have outdated ones
	Unknown      bool                   `json:"beforeRecovery,omitempty"`    // the cluster has been recovered to a state without it
}

type listedDisk struct {
	LUN       int           `json:"lun"`
	Size      int64         `json:"size"`
	Root      digest.Digest `json:"root"`
	Elsewhere bool          `json:"elsewhere,omitempty"` // only other stores held it
}

func listCommand(ui *output.Printer) *cobra.Command {
	var stores storeFlags
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the versions that stores hold, without a cluster",
		Args:  cobra.NoArgs,
		Long: `List the versions in the catalogs of the stores, and the disks that have no entry there. Among several
stores, the newest entry of each version counts. No image data is read. The exit code is 9 if an entry is damaged.`,
		Example: `  loggia rescue list --store /srv/loggia
  loggia rescue list --store s3://images/west --s3-endpoint https://s3.example.org --key-file west.key
  loggia rescue list --config /etc/loggia/loggia.yaml`,
	}
	stores.add(cmd)

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		r, err := stores.open(cmd.Context(), ui, "")
		if err != nil {
			return err
		}
		defer r.Close()

		l := newListing(r.Inventory, stores.subscription)
		if l.Orphans, err = r.Orphans(cmd.Context()); err != nil {
			return err
		}

		if err := l.print(ui); err != nil || len(l.Damaged) == 0 {
			return err
		}
		return &gallery.Error{Kind: gallery.ErrVerification,
			Message: "the list is incomplete, because catalog entries are damaged; add another region's store with --store"}
	}
	return cmd
}

func newListing(inv *rescue.Inventory, subscription string) listing {
	l := listing{Catalogs: inv.Catalogs, Versions: []listedVersion{}, Locked: inv.Locked}
	aliases := inv.Aliases()
	for _, v := range inv.Versions {
		if subscription != "" && !strings.EqualFold(subscription, string(v.Subscription)) {
			continue
		}

		listed := listedVersion{
			Subscription: v.Subscription,
			Name:         v.Name,
			State:        v.State(),
			Published:    v.Created,
			Aliases:      aliases[v],
			Signed:       v.Signed,
			Encrypted:    v.Encrypted(),
			Revocation:   v.Revocation,
			Deleted:      v.Deleted,
			Doubt:        v.Doubt,
		}
		listed.InDoubt = inv.InDoubt(v)
		listed.Unknown = inv.Predates(v)
		for _, d := range v.Disks {
			listed.Disks = append(listed.Disks, listedDisk{d.LUN, d.Size, d.Root, inv.Elsewhere(d)})
		}
		l.Versions = append(l.Versions, listed)
	}

	for _, err := range inv.Damaged {
		l.Damaged = append(l.Damaged, err.Error())
	}
	return l
}

func (l listing) print(ui *output.Printer) error {
	if len(l.Orphans) > 0 {
		defer ui.Warnf("%s without an entry may have been deleted or revoked, or belong to a snapshot; "+
			"loggia rescue pull ROOT gets one", count(len(l.Orphans), "disk"))
	}
	if !ui.PrintsTables() {
		l.Orphans = append([]*rescue.Orphan{}, l.Orphans...)
		return ui.Print(l, output.Table{})
	}
	if len(l.Versions) > 0 || len(l.Orphans) == 0 {
		if err := ui.PrintTable(versionTable(l.Versions)); err != nil || len(l.Orphans) == 0 {
			return err
		}
		fmt.Fprintln(ui.Out)
	}
	return ui.PrintTable(orphanTable(l.Orphans))
}

func versionTable(versions []listedVersion) output.Table {
	t := output.Table{Head: []string{"VERSION", "STATE", "SIZE", "PUBLISHED", "ALIASES", "NOTES"}, Secondary: []string{"NOTES"}}
	several := slices.ContainsFunc(versions, func(v listedVersion) bool { return v.Subscription != versions[0].Subscription })
	if several {
		t.Head = append(t.Head, "SUBSCRIPTION")
		t.Secondary = append(t.Secondary, "SUBSCRIPTION")
	}
	for _, v := range versions {
		var size int64
		for _, d := range v.Disks {
			size += d.Size
		}
		row := []string{v.Name, v.State, printable.Size(size), printable.Time(v.Published),
			printable.Dash(strings.Join(v.Aliases, ",")), printable.Dash(strings.Join(v.notes(), "; "))}
		if several {
			row = append(row, string(v.Subscription))
		}
		t.Add(row...)
	}
	return t
}

func (v listedVersion) notes() (notes []string) {
	if len(v.Disks) > 1 {
		notes = append(notes, count(len(v.Disks), "disk"))
	}
	for _, d := range v.Disks {
		if d.Elsewhere {
			notes = append(notes, "disk "+rescue.Label(d.LUN)+" is in another store")
		}
	}
	if v.Encrypted {
		notes = append(notes, "encrypted")
	}
	if v.Signed {
		notes = append(notes, "signed")
	}
	if v.Unknown {
		notes = append(notes, "from before a recovery")
	}
	if v.InDoubt != "" {
		notes = append(notes, "its definition is in doubt")
	}
	if v.Doubt != "" {
		notes = append(notes, v.Doubt)
	}
	if v.Revocation != nil {
		notes = append(notes, "reason: "+v.Revocation.Reason)
	}
	return notes
}

func orphanTable(orphans []*rescue.Orphan) output.Table {
	t := output.Table{Head: []string{"ROOT", "SIZE", "WRITTEN", "ENCRYPTED"}, Wide: true}
	for _, o := range orphans {
		size := "unknown"
		if o.Size > 0 {
			size = printable.Size(o.Size)
		}
		t.Add(o.Root.String(), size, printable.Time(o.Written), output.YesNo(o.Encrypted))
	}
	return t
}
