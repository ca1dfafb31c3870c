package doctor

import (
	"context"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/internal/printable"
)

// checkSharing names the versions that have several replicas in one store, while another store could take one.
func (d *doctor) checkSharing(ctx context.Context, cl *client.Client, status v1.Status) {
	for _, region := range status.Regions {
		if len(region.Stores) < 2 {
			continue
		}
		d.fetch(ctx, "placement", region.Name, func(ctx context.Context) error {
			spread, err := cl.Spread(ctx, region.Name)
			if len(spread.Sharing) > 0 {
				d.add(Warning, "placement", region.Name,
					"replicas of "+printable.List(spread.Sharing)+" share a store, although another store could take one",
					"The loss of that store would lose them together. Run: loggia store spread "+region.Name+" --wait")
			}
			return err
		})
	}
}
