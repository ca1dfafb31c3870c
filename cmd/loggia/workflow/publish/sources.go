package publish

import (
	"cmp"
	"context"
	"slices"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/progress"
	"loggia/internal/remedy"
)

// DataDisk is a file that becomes a data disk.
type DataDisk struct {
	LUN  int
	Path string
}

// OpenSources opens the disks of an image and further data disks. The OS disk comes first. onRead, if set, gets the
// progress of each file that must be verified or unpacked.
func OpenSources(ctx context.Context, log progress.Log, file string, in imagefile.Input, dataDisks []DataDisk,
	onRead func(lun int, path string, done, total int64)) ([]Source, error) {
	for _, d := range dataDisks {
		if d.LUN < 0 || d.LUN > gallery.MaxLUN {
			return nil, clierr.Usagef("%s: LUN %d of %s: must be 0 to %d", remedy.DataDisk, d.LUN, d.Path, gallery.MaxLUN)
		}
	}
	observed := func(in imagefile.Input, lun int, path string) imagefile.Input {
		if onRead != nil {
			in.Progress = func(done, total int64) { onRead(lun, path, done, total) }
		}
		return in
	}

	disks, err := imagefile.OpenDisks(ctx, log, file, observed(in, gallery.LUNOS, file))
	if err != nil {
		return nil, err
	}
	list := []Source{{LUN: gallery.LUNOS, Path: file, Disk: disks[0]}}
	if disks[0].Member != "" {
		log.Notef("%s: %q is the OS disk", file, disks[0].Member)
	}
	for n, d := range disks[1:] {
		log.Notef("%s: %q is the data disk at LUN %d", file, d.Member, n)
		list = append(list, Source{LUN: n, Path: file, Disk: d})
	}

	for _, d := range dataDisks {
		s := Source{LUN: d.LUN, Path: d.Path}
		if s.LUN < len(disks)-1 {
			err = clierr.Usagef("%s: LUN %d is taken by a disk of %s; use %d or higher",
				remedy.DataDisk, s.LUN, file, len(disks)-1)
		} else {
			data := imagefile.Input{Format: in.Format, AsIs: in.AsIs, Force: in.Force}
			s.Disk, err = imagefile.Open(ctx, log, s.Path, observed(data, s.LUN, s.Path), "")
		}
		if err != nil {
			CloseSources(list)
			return nil, err
		}
		list = append(list, s)
	}

	// A version lists its disks in LUN order, whatever the order in which they were given.
	slices.SortStableFunc(list, func(a, b Source) int { return cmp.Compare(a.LUN, b.LUN) })
	return list, nil
}

// CloseSources closes what OpenSources has opened.
func CloseSources(sources []Source) {
	for _, s := range sources {
		s.Disk.Close()
	}
}

// ResolveBases returns the bases of a request, which may be ARM ids, as short names.
// An empty list stays distinct from nil: it means no base.
func ResolveBases(ctx context.Context, cl *client.Client, values []string) ([]string, error) {
	bases := slices.Clone(values)
	for i, base := range values {
		if arm.IsResourceID(base) {
			name, of, err := arm.ParseResourceID(base)
			if err != nil {
				return nil, remedy.Errorf("%s: %w", remedy.Base, err)
			}
			sub, err := cl.SubscriptionID(ctx)
			if err != nil {
				return nil, err
			}
			if of.Subscription != string(sub) {
				return nil, clierr.Usagef("%s: %q must be in the subscription of the new version, %s",
					remedy.Base, base, sub)
			}
			bases[i] = name
		}
		if _, err := param.SplitName(bases[i], 3); err != nil {
			return nil, remedy.Errorf("%s: %w", remedy.Base, err)
		}
	}
	return bases, nil
}
