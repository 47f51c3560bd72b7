package result

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"slices"
)

// Series is one panel of a chart.
type Series struct {
	Title  string
	Values []float64 // one for each x
}

// Chart draws line charts side by side as SVG. The xs must be positive and ascending. All axes are linear and start at
// zero. The image has its own background, so it is readable on light and dark pages.
func Chart(xLabel string, xs []int, panels ...Series) []byte {
	const panelWidth, left, bottom, width, height = 360, 36, 200, 280, 130
	var b bytes.Buffer
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	text := func(x, y float64, weight, s string) {
		line(`<text x="%.0f" y="%.0f" font-weight="%s">%s</text>`, x, y, weight, html.EscapeString(s))
	}
	line(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d 256" width="%[1]d" height="256"`,
		panelWidth*len(panels))
	line(`  font-family="sans-serif" font-size="13" text-anchor="middle" fill="#1c2330">`)
	line(`<rect width="100%%" height="100%%" rx="8" fill="#fff"/>`)
	for i, s := range panels {
		line(`<g transform="translate(%d %d)">`, i*panelWidth+left, bottom)
		text(width/2, -height-42, "bold", s.Title)
		text(width/2, 42, "normal", xLabel)
		text(-12, 4, "normal", "0")
		line(`<path d="M0 %dV0H%d" fill="none" stroke="#8a93a3"/>`, -height-20, width+20)
		points := ""
		for j, value := range s.Values {
			x := width * float64(xs[j]) / float64(slices.Max(xs))
			y := -height * value / cmp.Or(slices.Max(s.Values), 1)
			points += fmt.Sprintf(" %.0f,%.0f", x, y)
			line(`<path d="M%.0f 0V%.0f" stroke="#c5cbd6" stroke-dasharray="3"/>`, x, y)
			line(`<circle cx="%.0f" cy="%.0f" r="4" fill="#5b63d3"/>`, x, y)
			text(x, y-14, "bold", formatNumber(value))
			text(x, 20, "normal", fmt.Sprint(xs[j]))
		}
		line(`<polyline points="%s" fill="none" stroke="#5b63d3" stroke-width="2"/></g>`, points[1:])
	}
	line(`</svg>`)
	return b.Bytes()
}
