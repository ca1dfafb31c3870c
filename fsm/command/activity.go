package command

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindActivityReport     Kind = 300
	KindExpireActivity     Kind = 301
	KindDiagnosticPut      Kind = 302
	KindDiagnosticDelete   Kind = 303
	KindDiagnosticProgress Kind = 304
)

var activityDefs = []Def{
	declare[ActivityReport, noValue]("activity.report", feature.ActivityLog, byAnyNode),
	declare[ExpireActivity, Expired]("upkeep.expireActivity", feature.ActivityLog, byLeader),
	declare[DiagnosticPut, gallery.DiagnosticSetting]("diagnostic.put", feature.ActivityLog, byUser),
	declare[DiagnosticDelete, noValue]("diagnostic.delete", feature.ActivityLog, byUser),
	declare[DiagnosticProgress, noValue]("activity.delivered", feature.ActivityLog, byAnyNode),
}

// ActivityReport appends the events of requests that proposed no command, such as denied requests and downloads.
type ActivityReport struct {
	Events []gallery.Event `cbor:"1,keyasint"`
}

// ExpireActivity drops the events that are older than gallery.ActivityRetention. Its result is *Expired.
type ExpireActivity struct{}

// DiagnosticPut creates or replaces a diagnostic setting. A replaced one keeps its position in the log.
// Its result is the *gallery.DiagnosticSetting.
type DiagnosticPut struct {
	Setting gallery.DiagnosticSetting `cbor:"1,keyasint"`
	If      Precondition              `cbor:"2,keyasint,omitzero"`
}

// DiagnosticDelete removes a diagnostic setting.
type DiagnosticDelete struct {
	Scope string       `cbor:"1,keyasint"`
	Name  string       `cbor:"2,keyasint"`
	If    Precondition `cbor:"3,keyasint,omitzero"`
}

// DiagnosticProgress records a delivery attempt. It has no effect if the setting has changed since ETag.
type DiagnosticProgress struct {
	Scope     string `cbor:"1,keyasint"`
	Name      string `cbor:"2,keyasint"`
	ETag      uint64 `cbor:"3,keyasint"`
	Delivered uint64 `cbor:"4,keyasint,omitempty"`
	Failed    bool   `cbor:"5,keyasint,omitempty"`
}

func (*ActivityReport) Kind() Kind     { return KindActivityReport }
func (*ExpireActivity) Kind() Kind     { return KindExpireActivity }
func (*DiagnosticPut) Kind() Kind      { return KindDiagnosticPut }
func (*DiagnosticDelete) Kind() Kind   { return KindDiagnosticDelete }
func (*DiagnosticProgress) Kind() Kind { return KindDiagnosticProgress }

func (*ActivityReport) Check() error       { return nil }
func (*ExpireActivity) Check() error       { return nil }
func (c *DiagnosticPut) Check() error      { return c.Setting.Validate() }
func (c *DiagnosticDelete) Check() error   { return gallery.CheckExtensionName(c.Name) }
func (c *DiagnosticProgress) Check() error { return gallery.CheckExtensionName(c.Name) }

func (c *DiagnosticPut) Action(Resolver) Action {
	return Target{gallery.DiagnosticSettingType, c.Setting.ID()}.write()
}

func (c *DiagnosticDelete) Action(Resolver) Action {
	return targetIn(c.Scope, gallery.DiagnosticSettingType, c.Name).delete()
}
