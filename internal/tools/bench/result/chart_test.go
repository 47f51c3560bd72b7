package result

import (
	"encoding/xml"
	"fmt"
	"testing"
)

func TestChartScalesEachPanelFromZero(t *testing.T) {
	svg := Chart("nodes", []int{500, 5000}, Series{"a < b", []float64{1, 2}}, Series{"none", []float64{0, 0}})
	var parsed struct {
		Points []struct {
			X int `xml:"cx,attr"`
			Y int `xml:"cy,attr"`
		} `xml:"g>circle"`
	}
	err := xml.Unmarshal(svg, &parsed)
	if got, want := fmt.Sprint(parsed.Points), "[{28 -65} {280 -130} {28 0} {280 0}]"; err != nil || got != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
