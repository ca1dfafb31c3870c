package cluster

import (
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

func diagnosticPut(e *apply.Entry, c *command.DiagnosticPut) (*gallery.DiagnosticSetting, error) {
	row := c.Setting
	if sub, _ := apply.SubscriptionOf(row.Scope); row.Scope != gallery.RootScope && e.Subscription(sub) == nil {
		return nil, apply.NotFound("subscription", sub)
	}
	row.ETag = 0
	row.Delivered = e.ActivityHead().Sequence
	row.FailingSince = time.Time{}
	if old := e.DiagnosticSetting(row.Scope, row.Name); old != nil {
		row.Name = old.Name
		row.ETag = old.ETag
		row.Delivered = old.Delivered
	} else if len(e.DiagnosticSettings(row.Scope)) >= gallery.MaxDiagnosticSettings {
		return nil, apply.Fail(gallery.ErrQuota, row.Scope, "a scope has at most %d diagnostic settings", gallery.MaxDiagnosticSettings)
	}
	if err := apply.CheckPrecondition(c.If, row.Name, row.ETag); err != nil {
		return nil, err
	}
	row.ETag = e.Index()
	state.Put(e.Tx, &row)
	return &row, nil
}

func diagnosticDelete(e *apply.Entry, c *command.DiagnosticDelete) (*apply.None, error) {
	row := e.DiagnosticSetting(c.Scope, c.Name)
	if row == nil {
		return nil, apply.NotFound("diagnostic setting", c.Name)
	}
	if err := apply.CheckPrecondition(c.If, c.Name, row.ETag); err != nil {
		return nil, err
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

func diagnosticProgress(e *apply.Entry, c *command.DiagnosticProgress) (*apply.None, error) {
	old := e.DiagnosticSetting(c.Scope, c.Name)
	if old == nil || old.ETag != c.ETag {
		return nil, nil
	}
	row := *old
	if !c.Failed {
		row.Delivered = max(row.Delivered, c.Delivered)
		row.FailingSince = time.Time{}
	} else if row.FailingSince.IsZero() {
		row.FailingSince = e.Now()
	}
	state.Put(e.Tx, &row)
	return nil, nil
}

func activityReport(e *apply.Entry, c *command.ActivityReport) (*apply.None, error) {
	for _, event := range c.Events {
		event.Time = event.Time.UTC()
		if event.Time.After(e.Now()) { // a fast clock must not extend retention
			event.Time = e.Now()
		}
		apply.AppendEvent(e.Tx, event)
	}
	return nil, nil
}

func expireActivity(e *apply.Entry, _ *command.ExpireActivity) (*command.Expired, error) {
	if apply.ExpiryHeld(e.View) {
		return &command.Expired{}, nil
	}
	segments, events := e.ExpiredActivity(e.Now())
	for _, s := range segments {
		state.Delete(e.Tx, s)
	}
	for _, event := range events {
		state.Delete(e.Tx, event)
	}
	return &command.Expired{Count: len(segments) + len(events)}, nil
}
