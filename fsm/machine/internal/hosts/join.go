package hosts

import (
	"fmt"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

func joinTokenPut(e *apply.Entry, c *command.HostJoinTokenPut) (*gallery.HostJoinToken, error) {
	row := c.Token
	e.AddNote(fmt.Sprintf("scope %s, uses %d", row.Scope, row.Uses))
	switch {
	case e.Subscription(row.Subscription) == nil:
		return nil, apply.NotFound("subscription", row.Subscription)
	case e.HostJoinToken(row.ID) != nil:
		return nil, apply.Fail(gallery.ErrConflict, string(row.ID), "the token exists already")
	}
	others := e.HostJoinTokens(row.Subscription)
	kept := 0
	for _, t := range others {
		// Until it expires or its space is needed, an invalid token stays, so that a join can say what is wrong.
		if !e.Now().Before(t.Expires) || len(others) >= gallery.MaxHostJoinTokens && e.HostJoinObstacle(t, e.Now()) != "" {
			state.Delete(e.Tx, t)
		} else {
			kept++
		}
	}
	if kept >= gallery.MaxHostJoinTokens {
		return nil, apply.Fail(gallery.ErrQuota, "", "a subscription has at most %d join tokens; revoke one", gallery.MaxHostJoinTokens)
	}
	row.Used = 0
	row.Created = e.Now()
	row.Expires = row.Expires.UTC()
	row.Generation = e.Cluster().Generation
	state.Put(e.Tx, &row)
	return &row, nil
}

func joinTokenDelete(e *apply.Entry, c *command.HostJoinTokenDelete) (*apply.None, error) {
	row := e.HostJoinToken(c.ID)
	if row == nil || row.Subscription != c.Subscription {
		return nil, apply.NotFound("join token", c.ID)
	}
	state.Delete(e.Tx, row)
	return nil, nil
}

func hostJoin(e *apply.Entry, c *command.HostJoin) (*gallery.Host, error) {
	e.AddNote("join token " + string(c.Token))
	if old := e.Host(c.Ref); old != nil {
		if old.ID == c.ID && old.Credential.Hash == c.Credential.Hash {
			return old, nil
		}
		return nil, apply.Fail(gallery.ErrConflict, c.Ref.Name,
			"the subscription already has a host of this name; choose another name, or delete that host first")
	}
	t := e.HostJoinToken(c.Token)
	obstacle := "it was revoked"
	if t != nil && t.Subscription == c.Ref.Subscription {
		obstacle = e.HostJoinObstacle(t, e.Now())
	}
	if obstacle != "" {
		return nil, apply.Fail(gallery.ErrUnauthenticated, "", "the join token is not valid: %s; create a new one", obstacle)
	}
	used := *t
	used.Used++
	state.Put(e.Tx, &used)
	return hostPut(e, &command.HostPut{Host: *t.Host(c.Ref.Name, c.ID, c.Credential)})
}
