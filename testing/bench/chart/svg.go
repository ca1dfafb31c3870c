package main

import (
	"fmt"
	"html"
	"strings"
)

// The layout, in pixels. Panels stand in two columns.
const (
	panelWidth = 470
	labelWidth = 225
	barsWidth  = 190
	rowHeight  = 20
	headHeight = 44
	margin     = 16
)

const faster, slower = "#2a78b5", "#d9822b"

// draw returns the chart as SVG. All panels have the same scale. The background is opaque, for dark pages.
func draw(panels []panel) string {
	longest, rows := 1.0, 0
	for _, p := range panels {
		rows = max(rows, len(p.bars))
		for _, b := range p.bars {
			longest = max(longest, b.ratio)
		}
	}
	panelHeight := (rows + 2) * rowHeight
	width, height := 2*panelWidth+margin, headHeight+(len(panels)+1)/2*panelHeight

	var svg strings.Builder
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d"`+
		` font-family="Helvetica, Arial, sans-serif" font-size="12" fill="#24292f">`+"\n", width, height)
	svg.WriteString(`<rect width="100%" height="100%" fill="#fff"/>` + "\n")
	fmt.Fprintf(&svg, `<text x="%d" y="26" font-size="14">Loggia's time divided by the other tool's.`+
		` Left of the line, Loggia is faster.</text>`+"\n", margin)
	for i, p := range panels {
		fmt.Fprintf(&svg, `<g transform="translate(%d %d)">`+"\n", margin+i%2*panelWidth, headHeight+i/2*panelHeight)
		p.draw(&svg, barsWidth/longest)
		svg.WriteString("</g>\n")
	}
	svg.WriteString("</svg>\n")
	return svg.String()
}

// draw writes the panel. scale is the width of the ratio 1.
func (p panel) draw(svg *strings.Builder, scale float64) {
	fmt.Fprintf(svg, `<text y="14" font-weight="bold">%s</text>`+"\n", html.EscapeString(p.title))
	for i, b := range p.bars {
		top, color := (i+1)*rowHeight+4, faster
		if b.ratio > 1 {
			color = slower
		}
		fmt.Fprintf(svg, `<text x="%d" y="%d" text-anchor="end">%s</text>`, labelWidth-8, top+11, html.EscapeString(b.job))
		fmt.Fprintf(svg, `<rect x="%d" y="%d" width="%.1f" height="14" fill="%s"/>`, labelWidth, top, b.ratio*scale, color)
		fmt.Fprintf(svg, `<text x="%.1f" y="%d">%.2f</text>`+"\n", labelWidth+max(1, b.ratio)*scale+5, top+11, b.ratio)
	}
	fmt.Fprintf(svg, `<path d="M%.1f %d v%d" stroke="#24292f"/>`+"\n", labelWidth+scale, rowHeight, len(p.bars)*rowHeight+2)
}
