package v1

// AppActions is what a machine needs, beside the version, to run an application's scripts.
type AppActions struct {
	OSType        string         `json:"osType"`
	CustomActions []CustomAction `json:"customActions,omitempty"` // the definition's, then the version's, which win
}

// CustomAction is a named script of an application.
type CustomAction struct {
	Name        string            `json:"name"`
	Script      string            `json:"script"`
	Description string            `json:"description,omitempty"`
	Parameters  []ActionParameter `json:"parameters,omitempty"`
}

// ActionParameter is an input of a CustomAction.
type ActionParameter struct {
	Name         string `json:"name"`
	Type         string `json:"type,omitempty"`
	Required     bool   `json:"required,omitempty"`
	DefaultValue string `json:"defaultValue,omitempty"`
	Description  string `json:"description,omitempty"`
}
