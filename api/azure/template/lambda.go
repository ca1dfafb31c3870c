package template

import (
	"cmp"
	"slices"
	"sort"
	"strings"
)

func lambdaFunctions() map[string]function {
	return map[string]function{
		"lambdaVariables": eager(1, 1, selects, func(s scope, a []any) any {
			variable := s.lambdas.find(as[string](s, a[0]))
			if variable == nil {
				s.fail("No enclosing lambda has the variable '%s'.", a[0])
			}
			return variable.value
		}),
		"map": overArray(2, 2, func(s scope, array []any, a []*expression) any {
			out := make([]any, len(array))
			for i, element := range array {
				out[i] = s.apply(a[0], element, int64(i))
			}
			return out
		}),
		"filter": overArray(2, 2, func(s scope, array []any, a []*expression) any {
			out := []any{}
			for i, element := range array {
				if as[bool](s, unwrap(s.apply(a[0], element, int64(i)))) {
					out = append(out, element)
				}
			}
			return out
		}),
		"reduce": overArray(3, 3, func(s scope, array []any, a []*expression) any {
			result := s.evaluate(a[0])
			for i, element := range array {
				result = s.apply(a[1], result, element, int64(i))
			}
			return result
		}),
		"sort": overArray(2, 2, func(s scope, array []any, a []*expression) any {
			out := slices.Clone(array)
			before := func(i, j int) bool { return as[bool](s, s.apply(a[0], out[i], out[j])) }
			// Ties keep their order, also if the lambda is true for them.
			sort.SliceStable(out, func(i, j int) bool { return before(i, j) && !before(j, i) })
			return out
		}),
		"toObject": overArray(2, 3, func(s scope, array []any, a []*expression) any {
			out := Object{}
			for _, element := range array {
				key := as[string](s, s.measured(s.apply(a[0], element)))
				if len(a) == 2 {
					element = s.apply(a[1], element)
				}
				out[key] = element
			}
			s.warnOfRepeatedKeys(out, len(array))
			return out
		}),
		"groupBy": overArray(2, 2, func(s scope, array []any, a []*expression) any {
			out, spelling := Object{}, map[string]string{} // a group is named as its first element spells it
			for _, element := range array {
				key := as[string](s, s.measured(s.apply(a[0], element)))
				folded := strings.ToUpper(key)
				key = cmp.Or(spelling[folded], key)
				spelling[folded], out[key] = key, append(optional[[]any](s, out[key]), element)
			}
			return out
		}),
		"mapValues": lazy(2, 2, func(s scope, a []*expression) any {
			in, out := as[Object](s, s.openContainer(s.measured(s.evaluate(a[0])))), Object{}
			for _, key := range sortedKeys(in) {
				out[key] = s.apply(a[1], in[key])
			}
			return out
		}),
	}
}

func overArray(min, max int, f func(s scope, array []any, rest []*expression) any) function {
	return lazy(min, max, func(s scope, a []*expression) any {
		return f(s, as[[]any](s, s.openContainer(s.evaluate(a[0]))), a[1:])
	})
}

// apply calls lambda('name', ..., body). The lambda need not name all values.
func (s scope) apply(lambda *expression, values ...any) any {
	names := len(lambda.args) - 1
	if !strings.EqualFold(lambda.function, "lambda") || names < 0 || names > len(values) {
		s.fail("Expected a lambda with at most %d variables.", len(values))
	}
	for i := range names {
		s.lambdas = &binding{as[string](s, s.evaluate(lambda.args[i])), values[i], s.lambdas}
	}
	return s.evaluate(lambda.args[names])
}
