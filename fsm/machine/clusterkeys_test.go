package machine_test

import (
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
)

func TestConcurrentRotationStepIsRefused(t *testing.T) {
	r := newHarness(t)
	r.bootstrapAt(10, "west")
	step := func(name string) command.Command {
		active := &gallery.SealedKey{Key: []byte(name), Cert: []byte(name)}
		return &command.ClusterSetKeys{Keys: gallery.ClusterKeys{Serial: 1, CA: gallery.KeySet{Active: active}}}
	}
	r.do(step("first"))
	r.refuse(gallery.ErrConflict, step("second"))
	if c := r.m.View().Cluster(); string(c.CACert) != "first" || string(c.CAKey) != "first" {
		t.Errorf("the active CA is %q with key %q", c.CACert, c.CAKey)
	}
}
