// Package pace keeps concurrent transfers within nested bandwidth limits that can change at any time. It shares bandwidth
// by priority, and equally within a priority.
package pace
