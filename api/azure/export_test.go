package azure

import "net/http"

// SetPageSize lets a test get several pages from a few resources.
func (g *Registry) SetPageSize(rows int) { g.h.pageSize = rows }

// GetPaths returns the path of each GET route.
func (g *Registry) GetPaths() (paths []string) {
	for _, route := range g.h.routes() {
		if route.method == http.MethodGet {
			paths = append(paths, route.path)
		}
	}
	return paths
}
