// Package node assembles a node from its components, starts them, and stops them in reverse order.
package node
