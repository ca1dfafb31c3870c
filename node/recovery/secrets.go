package recovery

import (
	"errors"
	"fmt"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/auth/tokens"
	"loggia/node/history"
	"loggia/node/member"
)

// PlanNewSecrets is Plan for a recovery that replaces the cluster's secrets. It removes all other nodes, whether lost or
// not, because they have the old secrets.
func (s *Survivor) PlanNewSecrets(lost []string) (Plan, error) {
	v := s.m.View()
	p, err := plan(v, s.id.Node, s.servers(), lost, true)
	if err != nil {
		return p, err
	}
	for i, m := range p.Members {
		if m.Fate == Follows {
			p.Members[i].Fate = Removed
		}
	}
	p.NewSecrets = reportSecrets(v)
	return s.withLogEnd(p), s.dir.Check(s.id, v.Cluster())
}

// recoverWithNewSecrets writes the node's new files beside the old ones, and then switches to them in one step. No entry
// or snapshot of the old Raft log remains.
func (s *Survivor) recoverWithNewSecrets(p Plan) error {
	draft, err := s.dir.DraftReplacement()
	if err != nil {
		return err
	}
	if err := s.writeWithNewSecrets(draft, p); err != nil {
		return fmt.Errorf("%w; the node still has its old secrets", err)
	}
	if err := s.dir.CommitReplacement(); err != nil {
		return err
	}
	return s.dir.FinishReplacement()
}

func (s *Survivor) writeWithNewSecrets(dir member.Dir, p Plan) error {
	self := *s.m.View().Node(s.id.Node)
	id, replacing, err := replaceSecrets(s.id, s.m.View().Cluster())
	if err != nil {
		return err
	}
	log, err := s.log.ContinueIn(dir.Raft())
	if err != nil {
		return err
	}
	moved := &Survivor{id: id, log: log, m: s.m, lapse: s.lapse}
	token := newAdminToken(id)
	steps := append(moved.renewed(), replacing...)
	steps = append(steps, p.commands(self)...)
	if err := errors.Join(moved.restartLog(append(steps, token.put), self.Address), moved.Close()); err != nil {
		return err
	}

	id.Generation = p.Generation
	id.Bootstrap, id.Began = false, true
	if err := dir.IssueKeys(id, s.m.View().Cluster(), nil); err != nil { // the node adds its host names when it starts
		return err
	}
	return errors.Join(token.save(dir), dir.Save(id))
}

// replaceSecrets returns id with new secrets, and the commands that install them in the cluster c.
func replaceSecrets(id member.Identity, c *gallery.Cluster) (member.Identity, []command.Command, error) {
	former := history.FormerSecret(id.Secret)
	id, keys, err := member.NewSecrets(id, c)
	return id, []command.Command{&command.SecretsReplace{Keys: keys, Former: former}}, err
}

// ownSigningKey returns the commands that make a restored cluster sign logins with a new key, which the original does not
// accept. The earlier keys only verify, and the leader deletes them once their logins have expired. So a client that has
// a login when its cluster is restored keeps working.
func ownSigningKey(v *state.View, secret []byte) (steps []command.Command, _ error) {
	if len(v.SigningKeys()) == 0 {
		return nil, nil // the leader creates the first one
	}
	key, err := tokens.NewSigningKey(secret, time.Now())
	for _, old := range v.SigningKeys() {
		if !old.NotBefore.Before(key.NotBefore) { // it would take over the signing
			steps = append(steps, &command.SigningKeyDelete{ID: old.ID, Force: true})
		}
	}
	return append(steps, &command.SigningKeyPut{Key: key}), err
}
