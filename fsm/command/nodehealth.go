package command

import "loggia/gallery"

// KindNodeReportHealth is the kind of NodeReportHealth.
const KindNodeReportHealth Kind = 441

func nodeHealthDefs() []Def {
	return from(11, report[NodeReportHealth, *NodeReportHealth, noValue](KindNodeReportHealth, "node.reportHealth"))
}

// NodeReportHealth replaces the health of a node. Errors: ErrNotFound.
type NodeReportHealth struct {
	ID     gallery.NodeID     `cbor:"1,keyasint"`
	Health gallery.NodeHealth `cbor:"2,keyasint,omitzero"`
}

func (*NodeReportHealth) Kind() Kind { return KindNodeReportHealth }

func (c *NodeReportHealth) Check() error {
	if b := c.Health.Backups; max(len(b.Destination), len(b.Error)) > gallery.MaxLastError {
		return invalid("health.backups", "at most %d bytes of text", gallery.MaxLastError)
	}
	return checkID("id", c.ID)
}
