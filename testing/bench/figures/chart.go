package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The layout, in pixels.
const (
	margin     = 16
	labelWidth = 235
	barsWidth  = 220
	panelWidth = 300
	headHeight = 66
	rowHeight  = 28
)

const loggiaColor, otherColor = "#2a78b5", "#8c959f"

// chartRows show the other tools once, because they copy the whole image for every version.
var chartRows = []struct{ label, tool, image, color string }{
	{"Plain S3 copy of the whole image", "mc", "v1", otherColor},
	{"zstd pipe of the whole image", "zstd-pipe", "v1", otherColor},
	{"Loggia: first copy", "loggia", "v1", loggiaColor},
	{"Loggia: rebuild", "loggia", "v2", loggiaColor},
	{"Loggia: in-place upgrade", "loggia", "v2b", loggiaColor},
}

// drawChart returns the README's chart as SVG. Its background is opaque, for dark pages.
func drawChart(all stored) (string, error) {
	var seconds, megabytes []number
	for _, row := range chartRows {
		copies, err := all.ResultsOfCopy("publish-" + row.image)
		if err != nil {
			return "", err
		}
		publish, publishErr := copies.Of("%s, publish-%s: s", row.tool, row.image)
		replicate, replicateErr := copies.Of("%s, replicate-%s: s", row.tool, row.image)
		sent, sentErr := copies.Of("%s, replicate-%s: MB", row.tool, row.image)
		both, err := publish.Plus(replicate)
		if err := errors.Join(publishErr, replicateErr, sentErr, err); err != nil {
			return "", err
		}
		seconds = append(seconds, both.Median())
		megabytes = append(megabytes, sent.Median())
	}

	var svg strings.Builder
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d"`+
		` font-family="Helvetica, Arial, sans-serif" font-size="13" fill="#24292f">`+"\n",
		margin+labelWidth+2*panelWidth, headHeight+len(chartRows)*rowHeight+margin/2)
	svg.WriteString(`<rect width="100%" height="100%" fill="#fff"/>` + "\n")
	fmt.Fprintf(&svg, `<text x="%d" y="26" font-size="15" font-weight="bold">`+
		"A 4 GiB Debian image, from a file into two regions. Shorter is better.</text>\n", margin)
	for i, row := range chartRows {
		fmt.Fprintf(&svg, `<text x="%d" y="%d">%s</text>`+"\n", margin, headHeight+i*rowHeight+14, row.label)
	}
	drawPanel(&svg, margin+labelWidth, "Time to publish and replicate", "s", seconds)
	drawPanel(&svg, margin+labelWidth+panelWidth, "Bytes between the regions", "MB", megabytes)
	return svg.String() + "</svg>\n", nil
}

// drawPanel draws a bar for each row, on a linear scale from 0.
func drawPanel(svg *strings.Builder, left int, title, unit string, values []number) {
	longest := slices.Max(values)
	fmt.Fprintf(svg, `<g transform="translate(%d %d)">`+"\n", left, headHeight)
	fmt.Fprintf(svg, `<text y="-10" font-weight="bold">%s</text>`+"\n", title)
	for i, value := range values {
		width := float64(barsWidth * value / longest)
		fmt.Fprintf(svg, `<rect y="%d" width="%.1f" height="19" fill="%s"/>`, i*rowHeight, width, chartRows[i].color)
		fmt.Fprintf(svg, `<text x="%.1f" y="%d">%v %s</text>`+"\n", width+6, i*rowHeight+14, value, unit)
	}
	svg.WriteString("</g>\n")
}
