package architecture

import (
	"go/ast"
	"go/token"
)

// standingFiles may spell out a replica's standing. The second one translates the reasons that the first one returns.
var standingFiles = []string{"fsm/state/standing.go", "node/status/step.go"}

// replicaFacts maps each function that reveals a part of a replica's standing to that part.
var replicaFacts = map[string]string{
	"Whole": "state", "WasComplete": "state",
	"Damaged":  "damage",
	"Readable": "store",
	"keyFault": "key",
}

// standing rejects a comparison with ReasonDamaged, and a condition that combines two of the replicaFacts.
func (s *scan) standing(n ast.Node) bool {
	isDamage := func(e ast.Expr) bool {
		sel, ok := e.(*ast.SelectorExpr)
		return ok && sel.Sel.Name == "ReasonDamaged"
	}
	e, ok := n.(*ast.BinaryExpr)
	if !ok {
		return true
	}
	facts := map[string]bool{}
	if e.Op == token.LAND || e.Op == token.LOR {
		collectReplicaFacts(e, facts)
	}
	if len(facts) > 1 || isDamage(e.X) || isDamage(e.Y) {
		s.fault(e.Pos(), "a replica is judged by hand: name the accepted values of View.Standing")
		return false
	}
	return true
}

// collectReplicaFacts adds the facts that the operands of a condition call or compare with.
func collectReplicaFacts(e ast.Expr, facts map[string]bool) {
	var name string
	switch e := e.(type) {
	case *ast.BinaryExpr:
		collectReplicaFacts(e.X, facts)
		collectReplicaFacts(e.Y, facts)
	case *ast.UnaryExpr:
		collectReplicaFacts(e.X, facts)
	case *ast.ParenExpr:
		collectReplicaFacts(e.X, facts)
	case *ast.CallExpr:
		if method, ok := e.Fun.(*ast.SelectorExpr); ok {
			name = method.Sel.Name
		}
	case *ast.SelectorExpr:
		if e.Sel.Name == "ReplicaCompleted" {
			name = "Whole"
		}
	}
	if fact, ok := replicaFacts[name]; ok {
		facts[fact] = true
	}
}
