package root

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const metricsPreface = "# Metrics reference\n\nEach node exports these Prometheus metrics. " +
	"Names that end in `_total` are counters.\n\n| Metric | Labels | Description |\n|---|---|---|\n"

var metricConstructor = regexp.MustCompile(`^desc$|\.New(Desc|(Counter|Gauge|Histogram|Summary)(Vec|Func)?)$`)

// metricsReference finds metrics in the source, because a running node omits those without samples.
// The string constants of a constructor call are the name, the help text and the labels, in that order.
func metricsReference(t *testing.T) string {
	var rows []string
	inspectShippedCode(t, "prometheus", func(_ string, n ast.Node) {
		call, ok := n.(*ast.CallExpr)
		if !ok || !metricConstructor.MatchString(types.ExprString(call.Fun)) {
			return
		}
		texts := stringConstants(call)
		if slices.Equal(texts, []string{"loggia_"}) { // the desc helper itself
			return
		}
		if len(texts) < 2 {
			t.Errorf("%s: a metric needs a literal name and help text", types.ExprString(call))
			return
		}
		name := "`loggia_" + strings.TrimPrefix(texts[0], "loggia_") + "`"
		if strings.Contains(types.ExprString(call.Fun), "Histogram") {
			name += " (histogram)"
		}
		rows = append(rows, markdownRow(name, strings.Join(texts[2:], ", "), texts[1]))
	})
	slices.Sort(rows)
	return metricsPreface + strings.Join(rows, "")
}

func stringConstants(root ast.Node) []string {
	var texts []string
	ast.Inspect(root, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncLit:
			return false
		case *ast.BinaryExpr:
			if joined := strings.Join(append(stringConstants(n.X), stringConstants(n.Y)...), ""); joined != "" {
				texts = append(texts, joined)
			}
			return false
		case *ast.BasicLit:
			if text, err := strconv.Unquote(n.Value); err == nil {
				texts = append(texts, text)
			}
		}
		return true
	})
	return texts
}
