// Package pull downloads a disk into a sparse file and verifies every byte.
package pull
