package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
)

// Fork is a private copy of the state, to which commands can be applied to see what they would do. It is not safe for
// concurrent use.
type Fork struct{ state *state.State }

// Fork copies the current state in constant time.
func (m *Machine) Fork() *Fork { return &Fork{state: m.current().Fork()} }

// Apply applies a command as the next entry of the Raft log, with all the rules of Machine.Apply.
func (f *Fork) Apply(h command.Header, c command.Command) (command.Result, error) {
	data, err := command.Encode(h, c)
	if err != nil {
		return command.Result{}, err
	}
	entry, err := command.Decode(data)
	if err != nil {
		return command.Result{}, err
	}
	last := f.state.View().Meta()
	return applyEntry(f.state, nil, last.Index+1, last.Term, entry)
}

// Diff returns what the commands have changed so far.
func (f *Fork) Diff() state.Diff { return f.state.Diff() }
