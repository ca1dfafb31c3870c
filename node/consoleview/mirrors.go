package consoleview

import (
	"time"

	"loggia/api/console"
	"loggia/fsm/state"
)

// mirrorProblems lists the caller's failing mirrors, and says why the caller's mirrors wait, if they do.
func (r *reader) mirrorProblems(now time.Time) (failing []console.FailingMirror, waiting string) {
	for _, m := range r.view.Mirrors("") {
		if !r.readsImage(r.view.Image(m.Image)) {
			continue
		}
		waiting = state.MirrorWait(r.view)
		if problem := state.MirrorProblem(r.view, m, now); problem != "" {
			failing = append(failing, console.FailingMirror{Error: problem, Match: console.Match{
				Subscription: string(m.Image.Subscription), Names: []string{string(m.Image.Gallery), string(m.Image.Image)}}})
		}
	}
	return failing, waiting
}
