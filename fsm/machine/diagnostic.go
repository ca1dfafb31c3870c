package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func diagnosticPut(e *entry, c *command.DiagnosticPut) (*gallery.DiagnosticSetting, error) {
	row := c.Setting
	if sub, _ := subscriptionOf(row.Scope); row.Scope != gallery.RootScope && e.Subscription(sub) == nil {
		return nil, notFound("subscription", sub)
	}
	row.ETag, row.Delivered, row.FailingSince = 0, e.ActivityHead().Sequence, zeroTime
	if old := e.DiagnosticSetting(row.Scope, row.Name); old != nil {
		row.Name, row.ETag, row.Delivered = old.Name, old.ETag, old.Delivered
	} else if len(e.DiagnosticSettings(row.Scope)) >= gallery.MaxDiagnosticSettings {
		return nil, fail(gallery.ErrQuota, row.Scope, "a scope has at most %d diagnostic settings", gallery.MaxDiagnosticSettings)
	}
	if err := checkPrecondition(c.If, row.Name, row.ETag); err != nil {
		return nil, err
	}
	row.ETag = e.Index()
	state.Put(e.Tx, &row)
	return &row, nil
}

func diagnosticDelete(e *entry, c *command.DiagnosticDelete) (*none, error) {
	row := e.DiagnosticSetting(c.Scope, c.Name)
	if row == nil {
		return nil, notFound("diagnostic setting", c.Name)
	}
	if err := checkPrecondition(c.If, c.Name, row.ETag); err != nil {
		return nil, err
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

func diagnosticProgress(e *entry, c *command.DiagnosticProgress) (*none, error) {
	old := e.DiagnosticSetting(c.Scope, c.Name)
	if old == nil || old.ETag != c.ETag {
		return nil, nil
	}
	row := *old
	if !c.Failed {
		row.Delivered, row.FailingSince = max(row.Delivered, c.Delivered), zeroTime
	} else if row.FailingSince.IsZero() {
		row.FailingSince = e.Now()
	}
	state.Put(e.Tx, &row)
	return nil, nil
}
