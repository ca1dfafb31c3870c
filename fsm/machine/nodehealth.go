package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
)

func nodeReportHealth(e *entry, c *command.NodeReportHealth) (*none, error) {
	old := e.Node(c.ID)
	if old == nil {
		return nil, notFound("node", c.ID)
	}
	row := *old
	row.Health = c.Health
	state.Put(e.Tx, &row)
	return nil, nil
}
