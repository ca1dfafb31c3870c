package state

import (
	"slices"
	"strings"
	"testing"
)

// Snapshots identify tables by position, so a new table must come after all released ones.
func TestReleasedTablesKeepTheirOrder(t *testing.T) {
	released := strings.Fields(`cluster region store node accessToken joinToken gallery image version disk replica
		upload repository tombstone request tenant subscription resourceGroup principal roleDefinition
		roleAssignment issuer signingKey operation snapshot limit distance`)
	var names []string
	for _, table := range inOrder()[:len(released)] {
		names = append(names, table.tableName())
	}
	if !slices.Equal(names, released) {
		t.Errorf("the tables start with %v, want %v", names, released)
	}
}
