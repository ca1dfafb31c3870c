package apply

import (
	"context"
	"net/http"
	"strings"

	"loggia/api/client"
)

type armApplication struct {
	Name       string        `json:"name,omitempty"`
	Properties CustomActions `json:"properties"`
}

func (s *session) readCustomActions(ctx context.Context, in scope, apps map[string]*Application) error {
	if len(apps) == 0 {
		return nil
	}
	all, err := client.ARMList[armApplication](ctx, s.Client, galleriesAPI.at(s.id(in)+"/applications"))
	for _, a := range all {
		if app := apps[a.Name]; app != nil {
			app.CustomActions = a.Properties
		}
	}
	return s.tolerate(kindActions, in, err)
}

// normalize keeps the order, which signatures cover.
func (a *CustomActions) normalize(address) (err error) {
	if err := checkLength("customActions", len(a.Actions), maxCustomActions); err != nil {
		return err
	}
	seen := map[string]bool{}
	for n, action := range a.Actions {
		if len(action.Parameters) > maxActionParameters {
			return invalidf("customActions", "action %d can have at most %d parameters", n+1, maxActionParameters)
		}
		if action.Name == "" || action.Script == "" || seen[strings.ToLower(action.Name)] {
			err = invalidf("customActions", "action %d needs a script and a name of its own", n+1)
		}
		seen[strings.ToLower(action.Name)] = true
		for i := range action.Parameters {
			if invalid := normalizeByTags(&action.Parameters[i]); invalid != nil {
				err = invalidf("customActions", "action %.64q: %v", action.Name, invalid)
			} else if action.Parameters[i].Name == "" {
				err = invalidf("customActions", "action %.64q: parameter %d needs a name", action.Name, i+1)
			}
		}
	}
	return err
}

func (*CustomActions) check(_ context.Context, s *session, c *Change) error {
	if _, exists := s.current[definitionIn(c.scope).key()]; exists {
		c.warnf("signed versions of the application may need a new signature")
	}
	return nil
}

func (*CustomActions) get(ctx context.Context, s *session, at address) (stored, error) {
	return armGet(ctx, s, galleriesAPI.at(s.id(at.scope)), func(a armApplication) settings { return &a.Properties })
}

func (a *CustomActions) put(ctx context.Context, s *session, c *Change, old stored) error {
	body := armApplication{Properties: CustomActions{append([]CustomAction{}, a.Actions...)}}
	return s.armWrite(ctx, http.MethodPatch, galleriesAPI.at(s.id(c.scope)), body, old)
}
