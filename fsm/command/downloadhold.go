package command

import "loggia/internal/feature"

// KindDownloadHold is the kind of DownloadHold.
const KindDownloadHold Kind = 620

func downloadHoldDefs() []Def {
	return from(feature.DownloadHold, def[DownloadHold, *DownloadHold, noValue](KindDownloadHold, "cluster.holdDownloads"))
}

// DownloadHold sets or clears gallery.Cluster.DownloadsHeld.
type DownloadHold struct {
	Held bool `cbor:"1,keyasint,omitempty"`
}

func (*DownloadHold) Kind() Kind { return KindDownloadHold }

func (*DownloadHold) Check() error { return nil }

func (c *DownloadHold) Action(Resolver) Action {
	if c.Held {
		return clusterTarget("downloads", "all").action("hold")
	}
	return clusterTarget("downloads", "all").action("resume")
}
