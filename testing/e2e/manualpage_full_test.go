//go:build full

package e2e

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// manualPage hands out the code blocks of a page of the manual.
type manualPage struct {
	t        *testing.T
	name     string
	blocks   []string
	notTaken map[string]bool // the sh blocks
}

var indentedBlock = regexp.MustCompile(`(?m)^\n((?: {4}.*\n)+)`)

func readManualPage(t *testing.T, name string) *manualPage {
	p := &manualPage{t: t, name: name, notTaken: map[string]bool{}}
	text := repositoryFile(t, "docs/"+name)
	for _, match := range fencedBlock.FindAllStringSubmatch(text, -1) {
		block := unindent(match[3])
		p.blocks = append(p.blocks, block)
		if match[2] == "sh" {
			p.notTaken[block] = true
		}
	}
	for _, match := range indentedBlock.FindAllStringSubmatch(fencedBlock.ReplaceAllString(text, ""), -1) {
		p.blocks = append(p.blocks, unindent(match[1]))
	}
	return p
}

func unindent(block string) string {
	rest := strings.TrimLeft(block, " ")
	return strings.ReplaceAll(rest, "\n"+strings.TrimSuffix(block, rest), "\n")
}

// take returns the first block that has a text. edits are pairs of a text that the block must have, and its replacement.
func (p *manualPage) take(text string, edits ...string) string {
	p.t.Helper()
	i := slices.IndexFunc(p.blocks, func(b string) bool { return strings.Contains(b, text) })
	if i < 0 {
		p.t.Fatalf("%s has no block with %q", p.name, text)
	}
	for edit := range slices.Chunk(edits, 2) {
		if !strings.Contains(p.blocks[i], edit[0]) {
			p.t.Fatalf("%s: this block lacks %q:\n%s", p.name, edit[0], p.blocks[i])
		}
	}
	delete(p.notTaken, p.blocks[i])
	return strings.NewReplacer(edits...).Replace(p.blocks[i])
}

func (p *manualPage) checkAllTaken() {
	for block := range p.notTaken {
		p.t.Errorf("these commands of %s were not run:\n%s", p.name, block)
	}
}
